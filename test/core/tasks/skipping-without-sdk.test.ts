// HTTP agents and bus-only agents end their branches too.

import { connect } from '../../../src/app/client/connect.js';
import { reportsOf } from '../../../src/core/tasks/bus-only/reports.js';
import { serving } from '../../support/http.js';
import { HttpAgent } from '../../support/http-agent.js';

let client: Awaited<ReturnType<typeof connect>>;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  await client.run({ id: 'r', tasks: [{ capability: 'scan' }, { capability: 'fix', after: ['scan'] }] });
});
afterEach(() => client.close());

async function expectSkipped(): Promise<void> {
  expect(await client.runOutcome('r')).toMatchObject({ status: 'completed' });
  expect(await client.outcome('r.scan')).toMatchObject({ reason: 'skipped', error: { message: 'clean' } });
  expect(await client.outcome('r.fix')).toMatchObject({ reason: 'skipped', attempt: 0 });
}

it('an HTTP agent skips, and may repeat the request', async () => {
  const api = await serving(client);
  try {
    const scanner = new HttpAgent(api.api.url, 'scanner');
    await scanner.register(['scan']);
    const task = await scanner.one();
    for (const _ of [1, 2]) expect((await scanner.say('skip', task, { reason: 'clean' })).status).toBe(204);
    await expectSkipped();
  } finally {
    await api.stop();
  }
});

it('a bus-only agent skips, and may repeat the report', async () => {
  const reports = await reportsOf(client.instance);
  const report = { type: 'task.skipped', task_id: 'r.scan', agent_id: 'scanner', attempt: 1, reason: 'clean' } as const;
  for (const _ of [1, 2]) expect(await reports.handle(report)).toEqual({ status: 'accepted' });
  await expectSkipped();
});
