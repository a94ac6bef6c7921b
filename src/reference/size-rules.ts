// Review findings about size: large changes, long functions and long files.
import type { Node } from '@babel/types';
import type { AddedLine } from './patch.js';
import type { Finding } from './risk-rules.js';
import { testFile } from './source-files.js';

/** In lines. A change larger than `changeWarning` is a warning, not just an info. */
const limits = { change: 500, changeWarning: 3000, function: 60, file: 500 } as const;

/** Finds the long functions of a script that have added lines, and a long script that grew. */
export function sizeFindings(
  file: string,
  nodes: readonly Node[],
  added: readonly AddedLine[],
  grewBy: number,
): Finding[] {
  const findings: Finding[] = [];
  const end = nodes[0]!.loc!.end;
  const lines = end.line - (end.column === 0 ? 1 : 0);
  if (lines > limits.file && grewBy > 0) {
    const message = `The file has ${lines} lines (more than ${limits.file}) and grew by ${grewBy}.`;
    findings.push({ file, line: 1, rule: 'long-file', severity: 'info', message });
  }
  // In test files, long functions are normal: a block contains all its test cases.
  for (const node of testFile.test(file) ? [] : nodes) {
    if (!('params' in node && 'body' in node)) continue;
    const [first, last] = [node.loc!.start.line, node.loc!.end.line];
    if (last - first < limits.function || !added.some(({ line }) => line >= first && line <= last)) continue;
    const id = 'key' in node ? node.key : 'id' in node ? node.id : null;
    const name = id?.type === 'Identifier' ? id.name : 'This function';
    const message = `${name} is ${last - first + 1} lines long (more than ${limits.function}); split it by what it does.`;
    findings.push({ file, line: first, rule: 'long-function', severity: 'warning', message });
  }
  return findings;
}

/** A finding about the whole change, or `null` if it is small enough. `file`: the file with the most changed lines. */
export function changeSizeFinding(changedLines: number, file: string): Finding | null {
  if (changedLines <= limits.change) return null;
  const severity = changedLines > limits.changeWarning ? 'warning' : 'info';
  const message = `The change touches ${changedLines} lines (more than ${limits.change}); smaller ones are reviewed better.`;
  return { file, line: 1, rule: 'large-change', severity, message };
}
