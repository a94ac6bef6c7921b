// A step that finishes while its workflow catches up with many completions is not repeated after a crash.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Flow, workflow } from 'muster';
import { ARTIFACT_PREFIX } from '../../../src/core/data/blobs/contract.js';
import { HOUR, offer, result, start, stopAgents, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

const EVENTS = 40;
const LARGE = 'x'.repeat(2_000_000);

/** Resolves when the step's code has returned, and nothing else delays its end. */
type Ended = () => Promise<unknown>;

/** Files are read in real time, in which the workflow could catch up completely. */
const filesRead: Ended = () =>
  new Promise((resolve) => {
    const blobs = world.client.instance.ports.blobStore!;
    const put = blobs.put.bind(blobs);
    blobs.put = (key, content) =>
      put(key, content).then(() => (key.includes(ARTIFACT_PREFIX) ? resolve(key) : undefined));
  });

it.each<[string, (flow: Flow) => string, (flow: Flow, value: string) => string, Ended]>([
  ['a large result', () => LARGE, (_, value) => value, () => Promise.resolve()],
  [
    'files',
    ({ context }) => {
      writeFileSync(join(context.workspace, 'page'), LARGE);
      return 'page';
    },
    ({ context }, name) => readFileSync(join(context.workspace, name), 'utf8'),
    filesRead,
  ],
])('keeps the end of a step with %s', async (_, render, read, whenEnded) => {
  let renders = 0;
  const job = workflow('job', async (_, flow) => {
    const events = Array.from({ length: EVENTS }, (_, i) => flow.event(`e${i}`).then(() => flow.sleep(`s${i}`, 1)));
    await flow.event('go');
    const rendered = await flow.step('render', () => {
      renders += 1;
      return render(flow);
    });
    await Promise.all(events);
    return read(flow, rendered) === LARGE;
  });
  await offer(job);
  const id = await start('job');
  await stopAgents();
  for (const name of ['go', ...Array.from({ length: EVENTS }, (_, i) => `e${i}`)]) {
    await world.until(world.client.workflows.send(id, name));
    await world.advance(5);
  }
  await world.advance(HOUR);

  // The write that would give the step its position is lost with its attempt.
  const store = world.client.instance.ports.workflows;
  const write = store.write.bind(store);
  const ended = whenEnded();
  let isLost = false;
  store.write = async (at, change) => {
    if (renders > 0) await ended;
    const isEnd = change.entries?.some((text) => JSON.parse(text).name === 'render');
    if (!isEnd || isLost) return write(at, change);
    isLost = true;
    throw new Error('lost');
  };
  await offer(job);
  expect([await result(id), isLost, renders]).toEqual([true, true, 1]);
});
