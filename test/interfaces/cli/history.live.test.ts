// `muster history`, and the counts of the other commands, with the login of an operator.
import { capability, workflow } from '../../../src/index.js';
import { DeployedWorld } from '../../support/deployed-world.js';
import { eventually } from '../../support/eventually.js';
import { environmentOf, muster } from './terminal.js';

jest.setTimeout(90_000);

let w: DeployedWorld;
beforeAll(async () => {
  w = await DeployedWorld.open();
});
afterAll(() => w.close());

it('explains a repaired run with one command', async () => {
  const pr = capability('open-pr', { retry: { max_attempts: 2, base_ms: 1 }, breaker: false }).handle((input) => {
    if ((input as { base: string }).base !== 'trunk') throw new Error('There is no such branch');
  });
  await w.join('ann', [pr]);
  const client = await w.connect();
  const tasks = [{ key: 'pr', capability: 'open-pr', parameters: { base: 'main' } }];
  await client.runOutcome(await client.run({ id: 'mon', labels: { repo: 'ledger' }, tasks }));
  const environment = { ...w.logins.as('operator'), MUSTER_ACTOR: 'kim' };
  const print = async (...words: string[]) => (await muster(words, environment)).out;
  expect(await print('history', 'mon')).toMatch(/Still open:\n {2}mon\.pr: Failed .* Next: muster dlq /);

  await print('dlq', 'edit', '--label', 'repo=ledger', '--set', 'base=trunk', '--replay');
  await eventually(
    () => client.runState('mon'),
    (run) => run?.status === 'completed',
  );
  const lines = (await print('history', '--label', 'repo=ledger')).split('\n');
  expect(lines.flatMap((line) => /^[\d:]{8} {2}mon\.pr {2}(.*)/.exec(line)?.[1] ?? [])).toEqual([
    'submitted: repo=ledger',
    'attempts 1-2 failed: There is no such branch',
    'died: no attempts remain',
    'edited by kim: base: main -> trunk',
    'replayed by kim',
    expect.stringMatching(/^attempt 3 completed in /),
  ]);
  expect(await print('task', 'show', 'mon.pr')).toMatch(/^attempt +3 in all, with 1 death; /m);
  expect(await print('runs')).toMatch(/^mon +completed \(1 repair\)/m);
  expect(await muster(['history', 'friday'], environment)).toMatchObject({
    code: 3,
    err: expect.stringMatching(/MUSTER_RETENTION_MS.* use that id instead of its message id/s),
  });
  expect(await print('journal', '--label', 'repo=ledger')).toMatch(/letter\.replay .* redriven.* labels repo=ledger/);

  await muster(['erase', 'mon', '--yes'], environmentOf(w.admin));
  for (const words of [['history'], ['task', 'show']])
    expect((await muster([...words, 'mon'], environment)).err).toContain('it was erased');
});

it('lists the run of a workflow that has compensation with its capability', async () => {
  const booking = workflow('booking', (_, flow) => flow.step('book', () => 1, { undo: () => undefined }));
  await w.join('bob', [booking]);
  const client = await w.connect();
  const task = await client.submit('booking');
  await client.result(task);
  expect((await muster(['runs'], w.logins.as('operator'))).out).toMatch(RegExp(`^${task.id} .* booking$`, 'm'));
});
