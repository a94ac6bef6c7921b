// The audit finds workflows that are stranded because Redis lost writes.

import { workflow } from '../../../../src/core/workflows/flow/workflow.js';
import { audit } from '../../../../src/modules/views/audit/run.js';
import { VirtualWorld } from '../../../core/virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open();
});
afterEach(() => w.close());

const findings = async (repair = false) => (await audit(w.client.instance, { queues: false, repair })).findings;

it.each(['event', 'inbox'] as const)('resumes a workflow that missed a message to its %s', async (to) => {
  const waits = workflow('waits', (_, flow) => (to === 'event' ? flow.event('paid') : flow.inbox('paid').receive()));
  await w.join('ann', waits);
  const task = await w.client.submit(waits, {});
  await w.eventually(
    () => w.client.task(task.id),
    (found) => found?.status === 'suspended',
  );
  expect(await findings()).toEqual([]);
  const message = { kind: 'message', to, topic: 'paid', at: w.clock.now(), data: 7, agent: 'bank' };
  await w.client.instance.ports.workflows.write(task.id, { entries: [JSON.stringify(message)] });
  expect(await findings()).toMatchObject([{ rule: 'wake', subject: task.id, harm: 'loss' }]);
  expect(await findings(true)).toMatchObject([{ rule: 'wake', mended: true }]);
  expect(await w.client.result(task)).toBe(7);
  expect(await findings()).toEqual([]);
});

it('reports only unfinished histories that have no task', async () => {
  const { workflows } = w.client.instance.ports;
  const creates = { type: 'ship', hasTask: true, ifExists: 'write' } as const;
  await workflows.write('lost', { creates });
  await workflows.write('ended', { creates, set: { status: 'completed' } });
  await w.client.workflows.createWorkflow('by-hand');
  const found = await findings(true);
  expect(found).toMatchObject([{ rule: 'workflow', subject: 'lost', next: expect.stringContaining('workflow show') }]);
  expect(found[0]).not.toHaveProperty('mended');
});
