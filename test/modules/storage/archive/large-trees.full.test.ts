// A large tree is archived, read and restored in pieces, and looks like any other.
import { execFile } from 'node:child_process';
import { createHash, hash } from 'node:crypto';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { capability } from 'muster';
import { mergeSome } from '../../../../src/core/data/output/merger.js';
import { environmentOf } from '../../../interfaces/cli/terminal.js';
import { describeWithPostgres } from '../../../support/postgres.js';
import type { World } from '../../../support/world.js';
import { archiveAll, archiveWorld, keysOf } from './work.js';

// The process with the small heap computes for about 15 s, and may get only a tenth of a core.
jest.setTimeout(240_000);

/** It hardly compresses, and takes two bytes per character on the heap. */
const textOf = (seed: string, bytes: number): string =>
  `“${createHash('shake256', { outputLength: (bytes / 4) * 3 })
    .update(seed)
    .digest('base64')}`;

const write = capability('write').handle(async (input, context) => {
  const { bytes, chunks } = input as { bytes: number; chunks: number };
  for (let n = 0; n < chunks; n++) await context.emit(textOf(`${context.id} ${n}`, 60_000));
  await context.once('note', () => context.id);
  return textOf(context.id, bytes);
});

describeWithPostgres('a large tree', () => {
  let w: World;
  beforeEach(async () => {
    w = await archiveWorld();
    await w.join('bob', write, { concurrency: 4 });
  });
  afterEach(() => w.close());

  async function finished(
    count: number,
    parameters: Record<string, number>,
  ): Promise<{ id: string; tasks: readonly string[] }> {
    const tasks = Array.from({ length: count }, (_, n) => ({ key: `t${n}`, capability: 'write', parameters }));
    const run = await w.client.run({ tasks });
    await w.client.runOutcome(run.id);
    await w.stopManagers();
    while (await mergeSome(w.client.instance.ports, 0));
    return run;
  }

  it('gives the same answers from the archive, in the documented format, and restores every key', async () => {
    const { id, tasks } = await finished(12, { bytes: 400_000, chunks: 4 });
    const digest = (value: unknown): string => hash('sha1', JSON.stringify(value));
    const observe = async () => {
      const chunks: unknown[] = [];
      for await (const chunk of w.client.stream(tasks.at(-1)!)) chunks.push(chunk);
      return [chunks.length, digest(chunks), digest(await Promise.all(tasks.map((task) => w.client.task(task))))];
    };
    const [seen, stored] = [await observe(), digest(Object.entries(await keysOf(w, [id])).sort())];
    expect(await archiveAll(w)).toBe(1);
    expect(await keysOf(w, [id])).toEqual({});
    expect(await observe()).toEqual(seen);

    const { postgres, archives } = w.client.instance.ports;
    const [row] = await postgres!.query<{ record: Buffer }>(`SELECT record FROM ${postgres!.schema}.archived_trees`);
    const lines = gunzipSync(row!.record).toString().trimEnd().split('\n');
    expect(JSON.parse(JSON.parse(lines.at(-1)!).outcome).output).toBe(textOf(tasks.at(-1)!, 400_000));
    expect(await postgres!.query(`SELECT FROM ${postgres!.schema}.archived_pieces`)).toEqual([]);
    await archives![0]!.restore(id);
    expect(digest(Object.entries(await keysOf(w, [id])).sort())).toBe(stored);
  });

  it('is archived, read and restored by a process whose heap could not hold it', async () => {
    const { id } = await finished(40, { bytes: 900_000, chunks: 0 });
    const program = ['-r', join(__dirname, '../../../support/register.cjs'), join(__dirname, 'small-heap.ts'), id];
    const { stdout } = await promisify(execFile)(process.execPath, ['--max-old-space-size=64', ...program], {
      env: environmentOf(w),
    });
    const results = ['t0', 't39'].map((key) => hash('sha1', textOf(`${id}.${key}`, 900_000)));
    expect(JSON.parse(stdout)).toEqual({ trees: 1, skipped: [], results });
  });
});
