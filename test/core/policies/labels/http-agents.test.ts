// An HTTP agent labels its tasks as an agent with the SDK does.
import { connect } from '../../../../src/app/client/connect.js';
import { serving } from '../../../support/http.js';
import { HttpAgent } from '../../../support/http-agent.js';

it('declares fields in its card, and adds labels to its task', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const api = await serving(client);
  try {
    const { id } = await client.submit('scan', { repo: 'ledger' });
    const scanner = new HttpAgent(api.api.url, 'scanner');
    await scanner.register([], { capabilities: [{ name: 'scan', label_fields: { repo: 'repo' } }] });
    const task = await scanner.one();
    expect(task).toMatchObject({ labels: { repo: 'ledger' } });
    expect((await scanner.say('labels', task, { labels: { team: 'core' } })).status).toBe(204);
    expect((await scanner.say('labels', task, { labels: { workflow_type: 'x' } })).status).toBe(422);
    expect(await client.tasks({ labels: { repo: 'ledger', team: 'core' } })).toMatchObject([{ id }]);
  } finally {
    await api.stop();
    await client.close();
  }
});
