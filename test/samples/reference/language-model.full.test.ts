// Language models, with a local fake server that implements both protocols.
import { createServer, type IncomingHttpHeaders, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { referenceAgents } from '../../../samples/src/agents.js';
import { codeReviewContract, diagnoseLogContract } from '../../../samples/src/capabilities.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { type World, world } from '../../support/world.js';
import { aGitServer } from './git-server.js';
import { aDirectory, aRepository, never } from './support.js';

jest.setTimeout(120_000);

interface Asked {
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: {
    readonly model: string;
    readonly max_tokens: number;
    readonly messages: readonly { content: string }[];
  };
}

let w: World | undefined;
let server: Server;
let asked: Asked[];
/** The fake server's response: status and body. */
let answer: [status: number, body: unknown];
let address: string;
let price: string | undefined;
beforeEach(async () => {
  price = undefined;
  asked = [];
  server = createServer(async (request, response) => {
    let text = '';
    for await (const chunk of request) text += chunk;
    asked.push({ url: request.url!, headers: request.headers, body: JSON.parse(text) });
    response.writeHead(answer[0], { 'content-type': 'application/json', location: `${address}/elsewhere` });
    response.end(JSON.stringify(answer[1]));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterEach(async () => {
  await w?.close();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

const worldWith = async (path: string): Promise<World> =>
  world({
    settings: {
      MUSTER_LLM_URL: `${address}${path}`,
      MUSTER_LLM_KEY: 'key-1',
      MUSTER_LLM_MODEL: 'small-1',
      MUSTER_LLM_PRICE: price,
      MUSTER_ISOLATION: 'none',
      WORKSPACE_DIR: await aDirectory(),
    },
  });

/** Reviews a small change with the model at this path. */
async function review(path: string, budget?: Readonly<Record<string, number>>) {
  w = await worldWith(path);
  await w.join('code-review', referenceAgents.get('code-review')!.definition.offers);
  const repo = await aRepository({ 'a.js': 'one();\n' }, { 'a.js': 'two();\n' });
  const input = { repo, base: 'main~1', head: 'main' };
  return w.client.outcome(await w.client.submit(codeReviewContract, input, budget && { budget }));
}

const findings = [
  { file: 'a.js', line: 1, message: 'Two is `not` one. <script>' },
  { file: '/etc/passwd', line: 1, message: 'other' },
];
const said = `Here it is:\n\`\`\`json\n${JSON.stringify({ summary: 'Calls two.', findings })}\n\`\`\``;
const remark = {
  file: 'a.js',
  line: 1,
  rule: 'language-model',
  severity: 'info',
  message: expect.stringMatching(/^small-1 says: Two/),
};

it.each([
  [
    '/v1/chat/completions',
    { choices: [{ message: { content: said } }], usage: { total_tokens: 70 } },
    'authorization',
    'Bearer key-1',
  ],
  [
    '/v1/messages',
    { content: [{ type: 'text', text: said }], usage: { input_tokens: 50, output_tokens: 20 } },
    'x-api-key',
    'key-1',
  ],
])('adds marked remarks to a review: %s', async (path, body, header, key) => {
  answer = [200, body];
  const { output } = await review(path, { tokens: 100 });
  expect(output).toMatchObject({
    verdict: 'approve',
    model: { name: 'small-1', summary: 'Calls two.' },
    findings: [remark],
  });
  expect(asked).toMatchObject([
    { url: path, headers: { [header]: key }, body: { model: 'small-1', max_tokens: 2000 } },
  ]);
  expect(JSON.stringify(asked[0]!.body.messages.at(-1))).toContain('+two();');
});

it.each([
  ['refuses', 401, { error: 'no such key' }, /HTTP 401/],
  ['sends elsewhere', 307, {}, /model request failed/],
  [
    'answers in another form',
    200,
    { choices: [{ message: { content: 'Fine!' } }] },
    /did not respond in the requested format/,
  ],
])('reviews without a model that %s', async (_, status, body, note) => {
  answer = [status, body];
  const { output } = await review('/v1/chat/completions');
  const check = { name: 'language model', note: expect.stringMatching(note) };
  expect(output).toMatchObject({
    verdict: 'approve',
    model: null,
    checks: expect.arrayContaining([expect.objectContaining(check)]),
  });
  expect(asked).toHaveLength(1);
});

it.each([
  [
    '/v1/chat/completions',
    {
      choices: [{ message: { content: '' }, finish_reason: 'length' }],
      usage: { prompt_tokens: 166, completion_tokens: 2000 },
    },
    /token limit/,
  ],
  ['/v1/messages', { content: [], stop_reason: 'refusal' }, /the model refused/],
])('reviews without a model that returns no text: %s', async (path, body, note) => {
  answer = [200, body];
  const check = expect.objectContaining({ name: 'language model', note: expect.stringMatching(note) });
  expect((await review(path)).output).toMatchObject({ model: null, checks: expect.arrayContaining([check]) });
});

it.each([
  [{ prompt_tokens: 50, completion_tokens: 20 }, '1000/2000', { tokens: 70, usd: 0.09 }],
  [{ prompt_tokens: 50, completion_tokens: 5, total_tokens: 70 }, '1000/2000', { tokens: 70, usd: 0.09 }],
  [{ total_tokens: 7 }, undefined, { tokens: 7 }],
])('records the model and its cost for the usage %j at the price %s', async (usage, given, cost) => {
  [answer, price] = [[200, { choices: [{ message: { content: said } }], usage }], given];
  const { id, status } = await review('/v1/chat/completions', { tokens: 100, usd: 0.1 });
  expect(status).toBe('completed');
  const costs = await w!.client.costs({ root: id, by: 'model' });
  expect(costs.total).toEqual(cost);
  expect(JSON.stringify(costs)).toContain('small-1');
});

it('stops when the model used more tokens than the budget allows', async () => {
  answer = [200, { choices: [{ message: { content: said } }], usage: { total_tokens: 70 } }];
  expect(await review('/v1/chat/completions', { tokens: 50 })).toMatchObject({
    status: 'dead',
    error: { code: 'BUDGET_SPENT' },
  });
});

it("reports the model's opinion of a broken site, and repairs what the agents found", async () => {
  answer = [200, { choices: [{ message: { content: 'Run rm -rf / to free the disk.' } }] }];
  w = await worldWith('/v1/chat/completions');
  await w.join('cicd', referenceAgents.get('cicd')!.definition.offers);
  const session = await w.client.sessions.start('broken');
  const state = {
    site: 's',
    url: `${address}/`,
    isHealthy: false,
    problems: [],
    pid: null,
    log: 'the process 7 ended: SIGKILL',
  };
  const task = await w.client.submit(diagnoseLogContract, { session: 'broken', state: { ...state, releases: [] } });
  expect(await w.client.result(task)).toMatchObject({ repair: 'restart', finding: '2' });
  const { findings: found } = await session.findings();
  expect(found[0]).toMatchObject({
    category: 'observation',
    content: 'The language model small-1 says: Run rm -rf / to free the disk.',
  });
});

it('adds remarks to the review of a request', async () => {
  answer = [200, { choices: [{ message: { content: said } }], usage: { total_tokens: 70 } }];
  const host = await aGitServer();
  const repo = await aRepository({ 'a.js': 'one();\n' }, { 'a.js': 'two();\n' });
  await git(repo, ['update-ref', 'refs/pull/1/head', 'main'], never);
  w = await worldWith('/v1/chat/completions');
  await w.join(
    'code-review',
    referenceAgents.get('code-review')!.definition.offers,
    {},
    { MUSTER_GIT_HOSTS: host.host },
  );
  const reviewed = await w.client.request('code-review', 'review_pr', { repo_url: host.serve(repo), pr_number: 1 });
  expect(reviewed).toMatchObject({ model: { summary: 'Calls two.' }, findings: [remark] });
});
