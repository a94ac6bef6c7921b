// Fills one installation, and measures every call on it through each interface.
const { spawn } = require('node:child_process');
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { createInterface } = require('node:readline');
const { pathToFileURL } = require('node:url');
const { connect } = require('../../dist/index.js');
const { createClient } = require('../../dist/interfaces/client/index.js');
const { findPython } = require('../../scripts/install/python-tools.cjs');
const { environment } = require('../stage.cjs');
const { cliCalls, clientCalls, httpCalls, isOperation } = require('./calls.cjs');
const { addAgents, addRecords, addWork } = require('./installation.cjs');
const { Meter } = require('./meter.cjs');

const ROOT = join(__dirname, '../..');
const QUIET_MS = 5;
/** Longer, because a change is measured only once. */
const QUIET_BEFORE_CHANGE_MS = 120;
const CALL_LIMIT_MS = 120_000;

/** A process that responds to each line of JSON with one, on the descriptor `output`. */
function startResponder(program, args, env, output = 1) {
  const stdio = ['pipe', 'ignore', 'ignore', 'ignore'].with(output, 'pipe');
  const child = spawn(program, args, { env: { ...environment(), ...env }, stdio });
  const lines = createInterface({ input: child.stdio[output] })[Symbol.asyncIterator]();
  const ask = async (request) => {
    child.stdin.write(`${JSON.stringify(request)}\n`);
    const { value = '{"error":{"message":"the process has ended"}}' } = await lines.next();
    const { error, result } = JSON.parse(value);
    if (error ?? result?.isError) throw new Error(error?.message ?? result.content[0].text);
  };
  return { pid: child.pid, ask, stop: () => child.kill('SIGKILL') };
}

const httpOf = (url, key) => async (method, path, body, headers) => {
  const isFile = Buffer.isBuffer(body);
  const type = isFile ? 'application/octet-stream' : 'application/json';
  const response = await fetch(url + path, {
    method,
    headers: { ...headers, authorization: `Bearer ${key}`, ...(body && { 'content-type': type }) },
    body: isFile ? body : JSON.stringify(body),
    signal: AbortSignal.timeout(CALL_LIMIT_MS),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text.slice(0, 400)}`);
  return response.headers.get('content-type')?.startsWith('application/json') ? JSON.parse(text) : text;
};

async function callMethod(client, [method, ...args]) {
  const [name, feature] = method.split('.').reverse();
  return (feature === undefined ? client : client[feature])[name](...args);
}

const titleOf = ([method, options]) => `${method}${options?.states ? ` (${options.states})` : ''}`;

/** Resolves to a map from the name of a call to its measurement. `rows` selects the names. */
async function measureInstallation(world, given, size, rows) {
  const blobs = mkdtempSync(join(tmpdir(), 'muster-wide-'));
  const settings = { ...given, MUSTER_BLOBS: pathToFileURL(blobs).href };
  const meter = await Meter.open(world.redisUrl);
  const stage = world.stage();
  const client = await connect({ settings });
  const measured = new Map();
  let api;
  const measure = async (face, { name, isWhole = false, isChange = false }, pid, call) => {
    if (!rows.test(`${face} ${name}`)) {
      // Later changes may depend on it.
      if (isChange) await call();
      return;
    }
    const once = async () => {
      await api.ask('hold');
      return meter.measure(pid, call, isChange ? QUIET_BEFORE_CHANGE_MS : QUIET_MS).finally(() => api.ask('release'));
    };
    const first = await once();
    // The first call of a kind may load scripts, and the process of a client has periodic commands too.
    const second = !isChange && !isWhole ? await once() : first;
    measured.set(`${face} ${name}`, { ...first, isWhole, commands: Math.min(first.commands, second.commands) });
  };
  /** One process at a time, since an idle one also sends commands. */
  const using = async (responder, work) => work(responder).finally(responder.stop);
  try {
    const manager = await stage.start('manager', 'muster/manager.cjs', settings);
    const work = await addWork(client, size);
    // Its commands would be counted too.
    await manager.stop();
    api = await stage.start('api', 'wide/api.cjs', settings);
    const [url, apiKey] = [await api.ask('url'), await api.ask('key')];
    const http = httpOf(url, apiKey);
    const ids = { ...work, ...(await addRecords(http, size)) };
    const routes = httpCalls(ids);
    const reads = routes.filter(({ isChange }) => !isChange);
    const overHttp = async (calls) => {
      for (const call of calls)
        await measure('HTTP', call, api.pid, () => http(call.method, call.url, call.body, call.headers));
    };
    await overHttp(reads);

    const { sdk, light, python } = clientCalls(ids);
    for (const call of sdk) await measure('SDK', { name: titleOf(call) }, process.pid, () => callMethod(client, call));
    await client.close();
    const lightClient = createClient({ url, apiKey });
    for (const call of light)
      await measure('Light', { name: titleOf(call) }, api.pid, () => callMethod(lightClient, call));

    const pythonEnv = { PYTHONPATH: join(ROOT, 'clients/python/src'), MUSTER_API_URL: url, MUSTER_API_KEY: apiKey };
    const script = join(__dirname, '../python/wide_client.py');
    await using(startResponder(await findPython('bench'), [script], pythonEnv), async ({ ask }) => {
      await ask(python[0]);
      for (const call of python) await measure('Python', { name: titleOf(call) }, api.pid, () => ask(call));
    });

    await using(startResponder(process.execPath, [join(__dirname, 'cli.cjs')], settings, 3), async ({ ask, pid }) => {
      for (const call of cliCalls(ids)) await measure('CLI', call, pid, () => ask(call.words));
    });

    const tools = reads.filter(({ id }) => isOperation(id));
    const mcp = [
      join(ROOT, 'bin/muster.cjs'),
      'mcp',
      '--names',
      'dots',
      ...[...new Set(tools.map(({ id }) => `--tool=${id}`))],
    ];
    await using(startResponder(process.execPath, mcp, settings), async ({ ask, pid }) => {
      const rpc = (method, params) => ask({ jsonrpc: '2.0', id: measured.size, method, params });
      await rpc('initialize', {
        protocolVersion: '2025-06-18',
        capabilities: {},
        clientInfo: { name: 'bench', version: '1' },
      });
      // The first call registers the server as an agent.
      await rpc('tools/call', { name: 'muster.showTask', arguments: { task_id: ids.task } });
      for (const call of tools)
        await measure('MCP', call, pid, () => rpc('tools/call', { name: `muster.${call.id}`, arguments: call.input }));
    });

    await overHttp(routes.filter(({ isChange }) => isChange));
    // Last, because every process polls the whole fleet, which would be counted for other calls.
    await addAgents(http, 'b', size / 50);
    await overHttp(reads.filter(({ id }) => id === 'listAgents'));
    return measured;
  } finally {
    await client.close();
    await stage.stop();
    meter.close();
    rmSync(blobs, { recursive: true });
  }
}

module.exports = { measureInstallation };
