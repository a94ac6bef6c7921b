// Risk rules on real servers: automatic approval, escalation to a person, and threshold adjustment.
import { capability } from '../../../../../src/core/worker/capability.js';
import { environmentOf, json, muster } from '../../../../interfaces/cli/terminal.js';
import { eventually } from '../../../../support/eventually.js';
import { type World, world } from '../../../../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world({ settings: { MUSTER_ACTOR: 'dora@desk' } });
  await w.manager();
});
afterEach(() => w.close());

const deploy = capability('deploy').handle((input) => {
  if ((input as { fails?: boolean }).fails) throw new Error('no such host');
  return 'done';
});
const asks = (risk?: number) => ({
  requiresApproval: true,
  ...(risk !== undefined && { risk }),
  retry: { max_attempts: 1 },
});

it('approves what a rule allows, explains it, and leaves the rest to a person', async () => {
  await w.join('deployer', deploy);
  const before = await w.client.submit('deploy', {}, asks(0.2));
  const settings = environmentOf(w);
  expect((await muster(['task', 'why', before.id], settings)).out).toContain('no rule approves deploy automatically');
  await muster(
    ['autonomy', 'allow', 'deploy', '--risk', '0.3', '--min', '0.1', '--max', '0.5', '--trusts-submitters'],
    settings,
  );
  const [risky, unknown] = [
    await w.client.submit('deploy', {}, asks(0.4)),
    await w.client.submit('deploy', {}, asks()),
  ];
  expect(await w.client.result(before)).toBe('done');
  await w.until('autonomy.learned', { task: before.id, outcome: 'succeeded', before: 0.3, threshold: 0.308 });
  expect(w.seen('task.approved')).toMatchObject([
    { task: before.id, by: 'rule:deploy', note: expect.stringContaining('0.2') },
  ]);
  const { document: shown } = await json(['task', 'show', before.id], settings);
  expect(shown).toMatchObject({ risk: 0.2, approved_by_rules: [{ risk: 0.2, threshold: 0.3, outcome: 'succeeded' }] });
  const entries = await w.client.instance.ports.journal.read({ limit: 10 });
  expect(entries).toContainEqual(
    expect.objectContaining({ actor: 'rule:deploy', action: 'task.approve', object: before.id }),
  );
  expect((await w.client.approvals()).map(({ task }) => task).sort()).toEqual([risky.id, unknown.id].sort());
  expect((await muster(['task', 'why', risky.id], settings)).out).toContain(
    'its risk of 0.4 is not below 0.308, the threshold of deploy',
  );
});

it('lowers the threshold after a failure, and when an operator marks an approval as wrong', async () => {
  await w.join('deployer', deploy);
  await w.client.autonomy.allow('deploy', { risk: 0.4, max: 0.5, trusts_submitters: true });
  const failed = await w.client.submit('deploy', { fails: true }, asks(0.3));
  await w.until('autonomy.learned', { task: failed.id, outcome: 'failed', threshold: 0.2 });
  const done = await w.client.submit('deploy', {}, asks(0.05));
  await w.until('autonomy.learned', { task: done.id, outcome: 'succeeded' });
  const settings = environmentOf(w);
  await muster(['autonomy', 'wrong', done.id, '--reason', 'it was the wrong host'], settings);
  const again = await muster(['autonomy', 'wrong', done.id, '--reason', 'again'], settings);
  expect([again.code, again.out]).toEqual([0, expect.stringContaining('it was the wrong host')]);
  expect(await w.client.autonomy.rules()).toMatchObject([{ threshold: 0.05, succeeded: 1, failed: 2 }]);
  await expect(w.client.autonomy.wrong('never', 'no')).rejects.toMatchObject({ code: 'NOT_APPROVED_BY_RULE' });
  await w.client.autonomy.forbid('deploy');
  await expect(w.client.autonomy.forbid('deploy')).rejects.toMatchObject({ code: 'RISK_RULE_NOT_FOUND' });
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
  await eventually(
    () => w.client.approvals(),
    ([first]) => first?.approvals[0] === 'announce' && first.risks?.announce === 0.9,
  );
  expect(await w.client.refuse(task, { key: 'announce', reason: 'not today' })).toBe(true);
  expect(await w.client.result(task)).toEqual([true, false]);
  expect(w.seen('task.approved')).toMatchObject([{ task: task.id, approval: 'ship', by: 'rule:release' }]);
});

it('a late approval has no effect', async () => {
  // No manager runs, because it would time out the wait.
  const alone = await world();
  await alone.join(
    'deployer',
    capability('release').handle((_, context) => context.approval('ship', { expiresMs: 200 })),
  );
  const task = await alone.client.submit('release');
  const [waiting] = await eventually(
    () => alone.client.approvals(),
    ([first]) => first !== undefined,
  );
  await eventually(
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
