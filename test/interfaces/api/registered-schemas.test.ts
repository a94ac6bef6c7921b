// The input schema of an HTTP agent is enforced in any dialect, and its faults are reported.
import { connect } from '../../../src/index.js';
import { serving } from '../../support/http.js';

it('reports a faulty keyword of a draft 7 schema, and enforces the others', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const http = await serving(client);
  try {
    const events: unknown[] = [];
    client.instance.emitter.on(
      (event) => events.push(event),
      (name) => name === 'agent.schema_unenforced',
    );
    const properties = { usd: { type: 'number' }, note: { type: 'text' } };
    const parameters = { $schema: 'http://json-schema.org/draft-07/schema#', type: 'object', properties };
    await http.ask('POST /register', {
      body: { agent_id: 'ann', agent_name: 'Ann', capabilities: [{ name: 'pay', parameters }] },
    });
    expect(events).toMatchObject([{ agent: 'ann', capability: 'pay', keywords: ['#/properties/note/type'] }]);
    const invalid = await client.submit('pay', { usd: 'lots' });
    const valid = await client.submit('pay', { usd: 1, note: 'a' });
    const { text } = await http.ask('POST /agents/ann/claim', { body: { holding: [], wait_seconds: 5 } });
    expect(text).toContain(valid.id);
    expect((await client.outcome(invalid)).status).toBe('dead');
  } finally {
    await http.stop();
    await client.close();
  }
});
