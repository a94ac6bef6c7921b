// What the dead letter index records about a dead task and its capability.

import { deadLetterQueue } from '../../../../src/base/bus/topology.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { VirtualWorld } from '../../virtual-world.js';

let fleet: VirtualWorld;
beforeEach(async () => {
  fleet = await VirtualWorld.open();
});
afterEach(() => fleet.close());

const failing = (name: string) =>
  capability(name, { retry: { max_attempts: 1 } }).handle(() => {
    throw Object.assign(new Error('no such branch: "main"'), { code: 'NO_BRANCH' });
  });
const letters = () => fleet.client.instance.ports.letters;

it('indexes a dead task with its reason, error, agent and version', async () => {
  await fleet.manager();
  await fleet.join('ann', failing('work'), { version: '1.4.0' });
  const task = await fleet.client.submit('work', { branch: 'main' }, { priority: 'P1' });
  const { letter } = await fleet.until('letter.kept');
  expect(letter).toBe(`${task.id}:1`);
  expect(await letters().find(letter)).toMatchObject({
    task: task.id,
    run: task.id,
    capability: 'work',
    priority: 'P1',
    reason: 'attempts_exhausted',
    error: { code: 'NO_BRANCH', message: 'no such branch: "main"', stack: expect.stringContaining('at ') },
    fingerprint: expect.stringMatching(/^[0-9a-f]{12}$/),
    attempts: 1,
    history: [{ attempt: 1, error: { code: 'NO_BRANCH' } }],
    death: 1,
    redriven_before: 0,
    agent: expect.stringMatching(/^ann-/),
    agent_version: '1.4.0',
    queue: deadLetterQueue(fleet.prefix, 'work'),
    exchange: `${fleet.prefix}.task`,
    routing_key: 'task.work.p1',
    excerpt: expect.stringContaining('"branch":"main"'),
  });
});

it('records the version on which a capability completes', async () => {
  await fleet.join(
    'ann',
    capability('work').handle(() => 1),
    { version: '2.0.0' },
  );
  await fleet.client.result(await fleet.client.submit('work'));
  const successes = await fleet.eventually(
    () => letters().successes(),
    (known) => known.size > 0,
  );
  expect(successes.get('work')).toMatchObject({ agent: 'ann', version: '2.0.0' });
});
