// A caller of the HTTP API finds a result by the idempotency key of its task. Runs in memory.
import { agent, type Client, capability, connect } from '../../../src/index.js';
import { type Caller, serving } from '../../support/http.js';

let client: Client;
let http: Caller;
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  http = await serving(client);
});
afterAll(async () => {
  await http.stop();
  await client.close();
});

it('selects the result by the parameter tenant if two tenants have used a key', async () => {
  const book = capability('book').handle((input) => input);
  const ann = await agent('ann', book).start(client);
  for (const tenant of ['acme', 'bolt'])
    await client.result(await client.submit('book', tenant, { tenant, idempotencyKey: 'inv-7' }));
  await ann.stop();
  const request = 'GET /api/v1/tasks/inv-7/result';
  expect(await http.ask(request)).toMatchObject({ status: 409 });
  for (const tenant of ['acme', 'bolt'])
    expect(await http.ask(`${request}?tenant=${tenant}`)).toMatchObject({ status: 200, body: { output: tenant } });
});
