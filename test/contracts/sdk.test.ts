// The SDK reference is complete and matches the declarations in src/, and the examples of its two guides run.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { agent, capability, connect } from '../../src/index.js';
import { isPage } from '../support/generated.js';

const root = path.resolve(__dirname, '../..');
const read = (file: string): string => readFileSync(path.join(root, file), 'utf8');

describe('the SDK reference', () => {
  let reference: { entries: string[]; pages: Record<string, string>; undescribed: string[] };
  beforeAll(() => {
    const script = path.join(root, 'scripts/generate/sdk-reference.mjs');
    reference = JSON.parse(String(execFileSync(process.execPath, [script], { maxBuffer: 2 ** 26 })));
  });

  it('matches the source', () => {
    for (const [page, text] of Object.entries(reference.pages)) isPage(page, text);
  });

  it('describes every export and every public member', () => {
    expect(reference.undescribed).toEqual([]);
  });

  it('covers every entry point that has types', () => {
    const typed = Object.entries<{ types?: unknown }>(JSON.parse(read('package.json')).exports)
      .filter(([, { types }]) => types !== undefined)
      .map(([entry]) => path.posix.join('muster', entry));
    expect(reference.entries.toSorted()).toEqual(typed.toSorted());
  });
});

describe('the guides to tasks and agents', () => {
  const text = ['tasks', 'agents', 'handlers', 'cancellation'].map((page) => read(`docs/guides/${page}.md`)).join('\n');

  it('have examples that run', async () => {
    const examples = [...text.matchAll(/^```js\n([\s\S]*?)^```$/gm)]
      .map(([, code]) => code!)
      .filter((code) => !/^import /m.test(code));
    expect(examples.length).toBeGreaterThan(7);
    const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    const offers = ['review', 'summarise', 'build', 'deploy'].map((name) => capability(name).handle(() => name));
    const [review, summarise] = offers;
    const worker = await agent('worker', offers).start(client);
    const task = await client.submit('build', {}, { deadlineAt: new Date(0) });
    const given = {
      agent: (...of: Parameters<typeof agent>) => ({ start: () => agent(...of).start(client) }),
      capability,
      client,
      console: { log: () => undefined, error: () => undefined },
      review,
      summarise,
      task,
      sendMail: () => undefined,
    };
    // One program, as a reader would assemble it.
    const program = new Function(
      ...Object.keys(given),
      `return (async () => {\n${examples.join('\n')}\nreturn { running, first, retried, cancelled, state };\n})()`,
    );
    const { running, first, retried, cancelled, state } = await program(...Object.values(given));
    expect(retried.id).toBe(first.id);
    expect({ cancelled, state }).toEqual({ cancelled: true, state: 'cancelled' });
    await running.stop();
    await worker.stop();
    await client.close();
  });
});
