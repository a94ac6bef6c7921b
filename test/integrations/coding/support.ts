// Runs the scripted coding agent, and reads what it has done.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { applyEntries, type Client } from '../../../src/index.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { aDirectory, never } from '../../samples/reference/support.js';
import { eventually } from '../../support/eventually.js';

export type Action = Record<string, unknown>;

export async function aScript(actions: readonly Action[], more: object = {}) {
  const folder = await aDirectory();
  writeFileSync(join(folder, 'script.json'), JSON.stringify({ actions, ...more }));
  const log = join(folder, 'events.jsonl');
  /** The values of one field in the program's events. */
  const seen = <T = string>(field: string): T[] =>
    (existsSync(log) ? readFileSync(log, 'utf8') : '')
      .split('\n')
      .slice(0, -1)
      .flatMap((line) => (field in JSON.parse(line) ? [JSON.parse(line)[field]] : []));
  return { folder, command: [process.execPath, join(__dirname, 'scripted-agent.cjs'), folder], seen };
}

/** The files of a commit, except the one in which the script keeps its position. */
export async function filesOf({ repo, commit }: { repo: string; commit: string }): Promise<Record<string, string>> {
  const names = (await git(repo, ['ls-tree', '-r', '-z', '--name-only', commit], never)).split('\0');
  const files: Record<string, string> = {};
  for (const name of names.filter((each) => each !== '' && each !== 'progress.txt'))
    files[name] = await git(repo, ['show', `${commit}:${name}`], never);
  return files;
}

/** Waits for an open question. */
export async function aQuestion(client: Client, containing = '') {
  const open = async () =>
    (await client.approvals()).flatMap(({ task, questions = {} }) =>
      Object.entries(questions).flatMap(([key, text]) => (text.includes(containing) ? [{ task, key, text }] : [])),
    );
  return (await eventually(open, (all) => all.length > 0, { withinMs: 100_000 }))[0]!;
}

export async function chunksOf(client: Client, task: string): Promise<Record<string, string>[]> {
  let chunks: Parameters<typeof applyEntries>[1] = [];
  for await (const entry of client.stream(task)) chunks = applyEntries([entry], chunks);
  return chunks!.map(({ data }) => data as Record<string, string>);
}

export const textOf = (chunks: Record<string, string>[]): string =>
  chunks.map(({ type, delta }) => (type === 'text-delta' ? delta : '')).join('');

/** A zombie has exited, even if nothing has reaped it yet. */
export function isRunning(pid: number): boolean {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}
