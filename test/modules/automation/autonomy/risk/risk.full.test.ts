// Risk rules on real servers: automatic approval, escalation to a person, and threshold adjustment.
import { capability } from '../../../../../src/core/worker/capability.js';
import { environmentOf, json, muster } from '../../../../interfaces/cli/terminal.js';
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
