// The input schema of an HTTP agent is enforced in any dialect, or else its registration is refused.
import { type Client, connect } from '../../../src/index.js';
import { serving } from '../../support/http.js';

let client: Client;
let http: Awaited<ReturnType<typeof serving>>;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  http = await serving(client);
});
afterEach(async () => {
  await http.stop();
  await client.close();
});

function register(note: object, card = {}) {
  const properties = { usd: { type: 'number', 'x-unit': 'dollar', nullable: true }, note };
  const parameters = { $schema: 'http://json-schema.org/draft-07/schema#', type: 'object', properties };
  const body = { agent_id: 'ann', agent_name: 'Ann', capabilities: [{ name: 'pay', parameters }], ...card };
  return http.ask('POST /register', { body });
}

it.each([
  [{ type: 'text' }, '#/properties/note/type'],
  [{ $ref: 'https://schemas.example/note' }, '#/properties/note/$ref'],
  [{ type: 'string', maxLenght: 5 }, "unknown 'maxLenght' (did you mean 'maxLength'?)"],
])('refuses a card with the schema %j', async (note, problem) => {
  const { body } = await register(note);
  expect(body).toMatchObject({ code: 'INVALID_INPUT', detail: expect.stringContaining(problem) });
  expect(await client.agents()).toEqual([]);
});

it.each([
  [{ type: 'string' }, {}],
  [{ type: 'text' }, { validates_input: true }],
])('enforces the valid keywords of %j in the card %j', async (note, card) => {
  await register(note, card);
  const invalid = await client.submit('pay', { usd: 'lots' });
  const valid = await client.submit('pay', { usd: 1, note: 'a' });
  const { text } = await http.ask('POST /agents/ann/claim', { body: { holding: [], wait_seconds: 5 } });
  expect(text).toContain(valid.id);
  expect((await client.outcome(invalid)).status).toBe('dead');
});
