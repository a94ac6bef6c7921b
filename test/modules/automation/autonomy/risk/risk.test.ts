// Risk rules for the approvals of handlers, late approvals, and invalid risks.

import { capability } from '../../../../../src/core/worker/capability.js';
import { VirtualWorld } from '../../../../core/virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open({ settings: { MUSTER_ACTOR: 'dora@desk' } });
  await w.manager();
});
afterEach(() => w.close());

const asks = (risk?: number) => ({
  requiresApproval: true,
  ...(risk !== undefined && { risk }),
  retry: { max_attempts: 1 },
});

it('approves for a waiting handler', async () => {
  await w.join(
    'deployer',
    capability('release').handle(async (_, context) => [
      await context.approval('ship', { risk: 0.1 }),
      await context.approval('announce', { risk: 0.9 }),
    ]),
  );
  await w.client.autonomy.allow('release', { risk: 0.3 });
  const task = await w.client.submit('release');
  await w.eventually(
    () => w.client.approvals(),
    ([first]) => first?.approvals[0] === 'announce' && first.risks?.announce === 0.9,
  );
  expect(await w.client.refuse(task, { key: 'announce', reason: 'not today' })).toBe(true);
  expect(await w.client.result(task)).toEqual([true, false]);
  expect(w.seen('task.approved')).toMatchObject([{ task: task.id, approval: 'ship', by: 'rule:release' }]);
});

it('a late approval has no effect', async () => {
  // No manager runs, because it would time out the wait.
  const alone = await VirtualWorld.open();
  await alone.join(
    'deployer',
    capability('release').handle((_, context) => context.approval('ship', { expiresMs: 200 })),
  );
  const task = await alone.client.submit('release');
  const [waiting] = await alone.eventually(
    () => alone.client.approvals(),
    ([first]) => first !== undefined,
  );
  await alone.eventually(
    () => alone.client.instance.ports.schedules.now(),
    (now) => now > Date.parse(waiting!.since) + 200,
  );
  expect(await alone.client.approve(task)).toBe(false);
  await alone.manager();
  expect(await alone.client.result(task)).toBe(false);
  await alone.close();
});

it('rejects a risk on a task that needs no approval', async () => {
  await expect(w.client.submit('deploy', {}, { risk: 0.2 })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  await expect(w.client.submit('deploy', {}, asks(2))).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});
