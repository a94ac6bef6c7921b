// The web server of the research example. It keeps no state. See docs/guides/reference-workflows.md.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { connect } from 'muster';
import { model } from './model.mjs';

const budget = { usd: 0.25 };

// `muster up` provides RabbitMQ, Redis and a manager. It exits with 5 if it is already running in this folder.
const up = fork(new URL('bin/muster.cjs', import.meta.resolve('muster/package.json')), ['up', '--json'], {
  stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
});
const upEnded = once(up, 'exit');
await Promise.race([once(up.stdout, 'data'), upEnded.then(([code]) => code === 5 || process.exit(code))]);
if (up.exitCode === 5) console.log('Using that fleet.');
const client = await connect();

let agent;
function startAgent() {
  agent = fork(new URL('agent.mjs', import.meta.url)).on('exit', () => setTimeout(startAgent, 1000));
  console.log(`The agent is process ${agent.pid}. Try: kill -9 ${agent.pid}`);
}
startAgent();
for (const signal of ['SIGINT', 'SIGTERM'])
  process.on(signal, async () => {
    agent.removeAllListeners('exit').kill('SIGKILL');
    up.kill();
    await Promise.all([client.close(), upEnded]);
    process.exit();
  });

const routes = {
  'GET /': async () => new Response(await readFile(new URL('index.html', import.meta.url))),
  'POST /start': async ({ question }) => ({ id: (await client.submit('research', { question }, { budget })).id }),
  'GET /stream': ({ id }, headers) => client.streamResponse(id, { after: headers['last-event-id'] }),
  'POST /review': ({ id, approved }) => (approved ? client.approve(id) : client.refuse(id, { reason: 'Rejected' })),
  'POST /kill': () => agent.kill('SIGKILL'),
  async 'GET /status'({ id }) {
    const task = id ? await client.task(id) : undefined;
    const costs = task && (await client.costs({ root: task }));
    return { model: model.modelId, agent: agent.signalCode ? null : agent.pid, budget, task, costs };
  },
};

const server = createServer(async (request, response) => {
  const { method, url, headers } = request;
  try {
    const { pathname, searchParams } = new URL(url, origin);
    const route = routes[`${method} ${pathname}`];
    if (!route) return response.writeHead(404).end();
    // There is no login, so other sites must not be able to spend your money.
    if (`http://${headers.host}` !== origin || (headers.origin ?? origin) !== origin)
      return response.writeHead(403).end(`Open ${origin}`);
    const result = await route(method === 'POST' ? await json(request) : Object.fromEntries(searchParams), headers);
    const reply = result instanceof Response ? result : Response.json(result);
    await pipeline(reply.body, response.writeHead(reply.status, Object.fromEntries(reply.headers)));
  } catch (error) {
    // After the headers, the error is a reader that has left. pipeline() has closed the response.
    if (!response.headersSent) response.writeHead(error.status ?? 500).end(error.message);
  }
});
await once(server.listen(process.env.PORT ?? 3000, '127.0.0.1'), 'listening');
const origin = `http://127.0.0.1:${server.address().port}`;
console.log(`Open ${origin} (model: ${model.modelId}). Ctrl-C stops everything.`);
