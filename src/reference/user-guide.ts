// The sections of a user guide: the user-facing parts of the README, the programs' --help output and the examples.
import { extname } from 'node:path';
import { type CommandResult, runCommand } from '../repositories/command.js';
import { provideDependencies } from './dependencies.js';
import { fenced } from './docs-markdown.js';
import { type GuideSource, type Section, textOf } from './guides.js';
import { inside } from './paths.js';
import { code } from './review-report.js';

const maxPrograms = 5;
const maxExamples = 20;
const maxLines = 200;
const helpMs = 10_000;
/** Matches the whole title of a README section that is not meant for users. */
const forOthers =
  /^\W*(?:licen[cs](?:e|ing)|contribut(?:e|ing|ors?|ions?)|how to contribute|develop(?:ing|ment)?|change ?log|authors?|credits?|deploy(?:ing|ment)?|badges?|(?:running (?:the )?)?test(?:s|ing)?)\W*$/i;
const example = /^examples?\/.+\.(?:[cm]?[jt]sx?|py|sh|go|rb|ya?ml|json|md)$/;

export async function userSections(source: GuideSource): Promise<readonly Section[]> {
  return [...(await readmeSections(source)), ...(await helpSection(source)), ...(await exampleSection(source))];
}

async function readmeSections({ checkout, files }: GuideSource): Promise<Section[]> {
  const file = files.find((name) => /^readme(?:\.md|\.markdown|\.txt)?$/i.test(name));
  const text = file === undefined ? undefined : await textOf(checkout, file);
  if (text === undefined) return [];
  const sections: { title: string; lines: string[] }[] = [{ title: 'Overview', lines: [] }];
  let fence = '';
  for (const line of text.split(/\r?\n/)) {
    const mark = /^\s*(`{3,}|~{3,})/.exec(line)?.[1];
    if (mark !== undefined) fence = fence === '' ? mark : mark.startsWith(fence) ? '' : fence;
    const heading = fence === '' ? /^(#{1,2}) (.+)$/.exec(line) : null;
    // The guide has its own title.
    if (heading?.[1] === '#') continue;
    if (heading === null) sections.at(-1)!.lines.push(fence === '' ? withoutLocalLinks(line) : line);
    else sections.push({ title: heading[2]!.replace(/\s*#*$/, ''), lines: [] });
  }
  return sections
    .map(({ title, lines }) => ({ title, body: lines.join('\n').trim() }))
    .filter(({ title, body }) => body !== '' && !forOthers.test(title));
}

/** Relative links would break in the guide, so they become plain text. */
function withoutLocalLinks(line: string): string {
  return line
    .replace(/!\[[^\]]*\]\([^)]*\)/g, '')
    .replace(/\[([^\]]+)\]\((?![a-z][a-z+.-]*:|#)([^)\s]+)\)/gi, (_, label: string, to: string) =>
      label.includes(to) ? label : `${label} (${code(to)})`,
    );
}

async function helpSection({ repo, copy, manifest, signal }: GuideSource): Promise<Section[]> {
  const { bin = {}, name = 'program' } = manifest;
  const programs = Object.entries(typeof bin === 'string' ? { [name.replace(/^.*\//, '')]: bin } : bin);
  if (programs.length === 0) return [];
  const checkout = await copy();
  await provideDependencies({ sourcePath: repo, checkout, install: false, signal });
  const parts = await Promise.all(
    programs.slice(0, maxPrograms).map(async ([program, file]) => {
      const help = await runCommand(process.execPath, [await inside(checkout, file), '--help'], {
        cwd: checkout,
        signal,
        timeoutMs: helpMs,
      });
      return `### ${code(program)}\n\n${helpText(help)}`;
    }),
  );
  return [{ title: 'Command line', body: parts.join('\n\n') }];
}

function helpText({ exitCode, stdout, output, timedOut }: CommandResult): string {
  if (exitCode === 0 && stdout.trim() !== '') return fenced(stdout.trim(), '');
  const errorLine = output.split('\n').find((line) => /error|cannot/i.test(line)) ?? `exit code ${exitCode}`;
  const why = timedOut ? `timed out after ${helpMs / 1000} s` : errorLine.trim().slice(0, 200);
  return `The help output could not be read: ${code(why)}.`;
}

async function exampleSection({ checkout, files }: GuideSource): Promise<Section[]> {
  const parts: string[] = [];
  for (const file of files.filter((name) => example.test(name)).slice(0, maxExamples)) {
    const text = await textOf(checkout, file);
    if (text === undefined) continue;
    const lines = text.trimEnd().split('\n');
    const rest = lines.length > maxLines ? [`\n${lines.length - maxLines} more lines are in the file.`] : [];
    parts.push(`### ${code(file)}`, fenced(lines.slice(0, maxLines).join('\n'), extname(file).slice(1)), ...rest);
  }
  return parts.length === 0 ? [] : [{ title: 'Examples', body: parts.join('\n\n') }];
}
