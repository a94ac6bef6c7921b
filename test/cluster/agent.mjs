// The agent of the cluster test. It runs in a pod, on Muster's image.
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { agent, capability, NonRetryableError } from 'muster';

/** The attempts in which the leaking task and its neighbors run together. All of them are suspects afterwards. */
const SHARED_ATTEMPTS = 2;
const CHUNK_BYTES = 32 * 2 ** 20;
/** Twice the pod's limit. A leak without a bound would harm a node that enforces no limits. */
const MAX_CHUNKS = 32;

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
    const chunks = Array.from({ length: MAX_CHUNKS }, () => Buffer.alloc(CHUNK_BYTES, 1));
    throw new NonRetryableError(`The pod survived ${chunks.length * CHUNK_BYTES} bytes, so its memory is not limited.`);
  },
};

const work = capability('work').handle(async (input, { attempt }) => {
  await BEHAVIORS[input.behavior](input, attempt);
  return { pod: process.env.POD_NAME, release: process.env.MUSTER_RELEASE };
});

export default agent(process.env.AGENT_ID, [work], { concurrency: 8 });
