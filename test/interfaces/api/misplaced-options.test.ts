// A call that changes something never ignores a query parameter that is named like a field of its body.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from '../../../src/index.js';
import { type Caller, serving } from '../../support/http.js';

type Schema = { $ref?: string; properties?: object; anyOf?: Schema[]; oneOf?: Schema[]; allOf?: Schema[] };
interface Described {
  readonly parameters?: { name: string; in: string }[];
  readonly requestBody?: { content: Record<string, { schema: Schema }> };
}

const api = JSON.parse(readFileSync(join(__dirname, '../../../docs/openapi.json'), 'utf8'));

function fieldsOf({ $ref, properties = {}, anyOf = [], oneOf = [], allOf = [] }: Schema = {}): string[] {
  if ($ref !== undefined) return fieldsOf(api.components.schemas[$ref.split('/').at(-1)!]);
  return [...Object.keys(properties), ...[...anyOf, ...oneOf, ...allOf].flatMap((one) => fieldsOf(one))];
}

let client: Client;
let http: Caller;
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_API_RATE: 0 } });
  http = await serving(client);
});
afterAll(async () => {
  await http.stop();
  await client.close();
});

it('refuses each field of each described body in the query', async () => {
  const accepted: string[] = [];
  let tried = 0;
  for (const [path, methods] of Object.entries<Record<string, Described>>(api.paths))
    for (const [method, { parameters = [], requestBody }] of Object.entries(methods))
      for (const field of new Set(fieldsOf(requestBody?.content['application/json']?.schema))) {
        if (parameters.some((one) => one.in === 'query' && one.name === field)) continue;
        const request = `${method.toUpperCase()} ${path.replace(/\{\w+\}/g, '1')}?${field}=true`;
        const { status, body } = await http.ask(request, { body: {} });
        tried += 1;
        if (status !== 422 || !JSON.stringify(body).includes('The query'))
          accepted.push(`${request}: ${JSON.stringify(body)}`);
      }
  expect(accepted).toEqual([]);
  expect(tried).toBeGreaterThan(300);
});

it('cancels nothing for a misplaced dry run or filter, and accepts a parameter that changes nothing', async () => {
  const task = await client.submit('invoice', {});
  const body = { select: { capability: 'invoice' } };
  for (const query of ['dry_run=true', 'dryRun=1', 'tenant=acme', 'capability=other'])
    expect(await http.ask(`POST /api/v1/backlog/cancel?${query}`, { body })).toMatchObject({ status: 422 });
  expect(await http.ask(`DELETE /api/v1/caps/tenant:acme?dry_run=true`)).toMatchObject({ status: 422 });
  expect((await client.task(task))?.status).not.toBe('cancelled');
  const repeated = await http.ask('POST /api/v1/backlog/cancel?capability=invoice&trace=1', { body });
  expect(repeated).toMatchObject({ status: 200, body: { changed: 1 } });
});
