// The agent of the cluster test. It runs in a pod, on Muster's image.
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { agent, capability } from 'muster';

/** The attempts in which the leaking task and its neighbors run together. All of them are suspects afterwards. */
const SHARED_ATTEMPTS = 2;
const CHUNK_BYTES = 32 * 2 ** 20;

let runningNeighbors = 0;

async function until(holds) {
  while (!holds()) await delay(200);
}

const BEHAVIORS = {
  sleep: ({ ms }) => delay(ms),
  await_file: ({ path }) => until(() => existsSync(path)),
  async neighbor(_, attempt) {
    if (attempt > SHARED_ATTEMPTS) return;
    runningNeighbors += 1;
    await until(() => false);
  },
  async leak({ neighbors }, attempt) {
    if (attempt <= SHARED_ATTEMPTS) await until(() => runningNeighbors >= neighbors);
    for (const chunks = []; ; ) chunks.push(Buffer.alloc(CHUNK_BYTES, 1));
  },
};

const work = capability('work').handle(async (input, { attempt }) => {
  await BEHAVIORS[input.behavior](input, attempt);
  return { pod: process.env.POD_NAME, release: process.env.MUSTER_RELEASE };
});

export default agent(process.env.AGENT_ID, [work], { concurrency: 8 });
