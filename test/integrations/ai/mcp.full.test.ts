// The tools of a real MCP server, over stdio and Streamable HTTP.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createMCPClient } from '@ai-sdk/mcp';
import { Experimental_StdioMCPTransport as Stdio } from '@ai-sdk/mcp/mcp-stdio';
import { generateText, stepCountIs } from 'ai';
import { agent, type Client, type Context, capability, connect, type Offer, type RunningAgent, workflow } from 'muster';
import { durable, type McpOptions } from 'muster/ai';
import { checkWorkflows, rehearseWorkflows } from 'muster/testing';
import { eventually } from '../../support/eventually.js';
import { interrupt, scripted } from './scripted.js';

const SERVER = join(__dirname, 'mcp-server.mjs');
const folder = mkdtempSync(join(tmpdir(), 'muster-mcp-'));
const log = join(folder, 'log');
afterAll(() => rmSync(folder, { recursive: true }));

const lines = () => readFileSync(log, 'utf8').split('\n').filter(Boolean);
const called = () => lines().filter((line) => !line.startsWith('pid '));
function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
const processes = () => lines().flatMap((line) => (line.startsWith('pid ') ? [Number(line.slice(4))] : []));

function loseAttempt(context: Context): never {
  interrupt(context);
  throw context.signal.reason;
}

describe.each(['stdio', 'http'])('over %s', (transport) => {
  let client: Client;
  let worker: RunningAgent | undefined;
  let http: ChildProcess | undefined;
  let port: number;
  let server: { readonly removed: string } | undefined;
  let connects: number;
  let open: number;
  /** The tool results of the model's latest prompt. */
  let told: unknown[];

  async function startServer(removed = ''): Promise<void> {
    await stopServer();
    server = { removed };
    if (transport === 'stdio') return;
    http = fork(SERVER, [log, 'http', String(port), removed], { execArgv: [] });
    [port] = await once(http, 'message');
  }
  async function stopServer(): Promise<void> {
    server = undefined;
    if (http?.kill('SIGKILL')) await once(http, 'exit');
  }
  async function connectToShop() {
    connects += 1;
    const command = server === undefined ? join(folder, 'missing') : process.execPath;
    const mcp = await createMCPClient({
      transport:
        transport === 'stdio'
          ? new Stdio({ command, args: [SERVER, log, 'stdio', '0', server?.removed ?? ''] })
          : { type: 'http', url: `http://127.0.0.1:${port}/mcp` },
    });
    const close = mcp.close.bind(mcp);
    open += 1;
    mcp.close = () => close().then(() => void open--);
    return mcp;
  }
  const closed = () =>
    eventually(
      () => open + (transport === 'stdio' ? processes().filter(isAlive).length : 0),
      (left) => left === 0,
    );

  beforeEach(async () => {
    writeFileSync(log, '');
    [port, connects, open, told] = [0, 0, 0, []];
    await startServer();
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  });
  afterEach(async () => {
    await worker?.stop();
    await client.close();
    await closed().finally(stopServer);
  });

  interface Loop extends McpOptions {
    readonly beforeModel?: (results: number, context: Context) => unknown;
    readonly system?: string;
  }
  /** The model calls these tools, one in each round. Only `refund` needs an approval. */
  const loop =
    (names: readonly string[], { beforeModel, system = 'Help.', ...options }: Loop = {}) =>
    async (context: Context) => {
      const ai = durable(context);
      const model = scripted(async ({ results }, { prompt }) => {
        await beforeModel?.(results.length, context);
        told = prompt.flatMap(({ role, content }) => (role === 'tool' ? Object(content[0]).output : []));
        const name = names[results.length];
        return name === undefined ? 'Done.' : [[name, { usd: 25 }]];
      });
      const allow = names.filter((name) => name !== 'refund');
      const listed = await ai.mcpTools('shop', connectToShop, { allow, ...options });
      const tools = ai.tools(listed);
      return (await generateText({ model: ai.model(model), tools, system, prompt: 'Go', stopWhen: stepCountIs(9) }))
        .text;
    };
  const contract = (options = {}) =>
    capability('support', { retry: { base_ms: 1, max_attempts: 2 }, breaker: false, ...options });
  const support = (code: (context: Context) => unknown, options = {}) =>
    workflow(contract(options), (_, flow) => code(flow.context));
  async function submit(offer: Offer, options = {}): Promise<string> {
    worker = await agent('helpdesk', offer).start(client);
    return (await client.submit('support', {}, options)).id;
  }
  const suspended = (id: string) =>
    eventually(
      () => client.task(id),
      (task) => task?.status === 'suspended',
    );
  const text = (text: string) => ({ type: 'content', value: [{ type: 'text', text }] });
  const error = (text: string) => ({ type: 'error-text', value: expect.stringContaining(text) });

  it.each(['workflow', 'handler'])(
    'calls each tool once across a lost attempt and an approval in a %s',
    async (host) => {
      let losses = 0;
      const code = loop(['lookUp', 'refund'], {
        beforeModel: (results, context) => results === 1 && losses++ === 0 && loseAttempt(context),
      });
      const id = await submit(host === 'workflow' ? support(code) : contract().handle((_, context) => code(context)));
      expect((await suspended(id))!.untrusted).toMatchObject({ source: 'mcp:shop' });
      await closed();
      const [approval] = await client.approvals();
      expect(Object.values(approval!.questions!)).toEqual(['Call refund with {"usd":25}?']);
      expect([called(), connects]).toEqual([['lookUp'], 1]);
      await client.approve(id);
      expect(await client.result(id)).toBe('Done.');
      expect([called(), connects]).toEqual([['lookUp', 'refund'], 2]);
      expect(told).toEqual([text('Order 7 cost $25'), text('refunded $25')]);
    },
  );

  it('charges the price of a tool, and does not call it beyond the budget', async () => {
    const code = loop(['lookUp', 'lookUp', 'lookUp'], { prices: { lookUp: { lookups: 1 } } });
    const id = await submit(support(code), { budget: { lookups: 2 } });
    await expect(client.result(id)).rejects.toThrow(/budget/i);
    expect([called(), (await client.budgets.get(id)).spent.lookups]).toEqual([['lookUp', 'lookUp'], 2]);
  });

  it('keeps an approval while the server is down', async () => {
    const id = await submit(support(loop(['refund'])), { retry: { base_ms: 50, factor: 1, max_attempts: 100 } });
    await suspended(id);
    await stopServer();
    await client.approve(id);
    await eventually(
      () => connects,
      (count) => count > 2,
    );
    await startServer();
    await client.result(id);
    expect([called(), told]).toEqual([['refund'], [text('refunded $25')]]);
  });

  it('does not repeat a call during which the server died, and connects again for the next', async () => {
    const beforeModel = (results: number) => results === 1 && startServer();
    await client.result(await submit(support(loop(['crash', 'lookUp'], { beforeModel }))));
    expect(called()).toEqual(['crash', 'lookUp']);
    expect(told).toEqual([error('The call may have taken effect'), text('Order 7 cost $25')]);
  });

  it('stops a running call when the task is cancelled', async () => {
    const id = await submit(support(loop(['hang'])));
    await eventually(called, (all) => all.includes('hang'));
    await client.cancel(id);
    await closed();
    if (transport === 'http') await eventually(called, (all) => all.includes('aborted'));
  });

  // The rest does not depend on the transport.
  if (transport === 'http') return;

  it('tells the model errors, images, structured content and a refusal, and replays them without the server', async () => {
    const id = await submit(support(loop(['fail', 'photo', 'total', 'refund'], { trusted: true })));
    expect((await suspended(id))!.untrusted).toBeUndefined();
    const before = told;
    await stopServer();
    await client.refuse(id, { reason: 'Too much' });
    expect(await client.result(id)).toBe('Done.');
    expect(told).toEqual([...before, error('a person refused it: Too much')]);
    expect(before).toMatchObject([error('No such order'), { type: 'content' }, { type: 'json', value: { usd: 25 } }]);
    expect(Object(before[1]).value).toMatchObject([{ mediaType: 'image/png' }]);
    expect(JSON.stringify(before[1])).toContain('A'.repeat(40_000));
    expect([called(), connects]).toEqual([['fail', 'photo', 'total'], 1]);
  });

  it.each([
    ['stays down', stopServer, "The MCP server 'shop' is unavailable"],
    ['has removed the tool', () => startServer('refund'), 'the server no longer offers it'],
  ])('tells the model if the server %s after an approval', async (_, change, why) => {
    const id = await submit(support(loop(['lookUp', 'refund'])));
    await suspended(id);
    await change();
    await client.approve(id);
    await client.result(id);
    expect([called(), told]).toEqual([['lookUp'], [text('Order 7 cost $25'), error(why)]]);
  });

  it('fails a task whose server never responds, and names the server', async () => {
    await stopServer();
    const { error } = await client.outcome(await submit(support(loop([]))));
    expect([error?.code, connects]).toEqual(['MCP_UNAVAILABLE', 2]);
  });

  it('holds a guarded task before it connects', async () => {
    const id = await submit(support(loop(['lookUp']), { untrusted: 'ask' }));
    await suspended(id);
    expect(connects).toBe(0);
    await client.approve(id);
    expect([await client.result(id), called()]).toEqual(['Done.', ['lookUp']]);
  });

  it('shares one connection between the loops of a workflow', async () => {
    const id = await submit(
      support(async (context) => [
        await loop(['lookUp'])(context),
        await loop(['total'], { system: 'Add up.' })(context),
      ]),
    );
    expect([await client.result(id), called(), connects]).toEqual([['Done.', 'Done.'], ['lookUp', 'total'], 1]);
  });

  it('lists the tools again after a wait, and replays each list where it was made', async () => {
    const code = workflow(contract(), async (_, flow) => {
      const hasRefund = async () => 'refund' in (await durable(flow).mcpTools('shop', connectToShop));
      const before = [await flow.step('inside', hasRefund), await hasRefund()];
      await flow.approval('continue');
      return [...before, await hasRefund()];
    });
    const id = await submit(code);
    await suspended(id);
    await startServer('refund');
    await client.approve(id);
    expect(await client.result(id)).toEqual([true, true, false]);
  });

  it('closes the client after a request', async () => {
    const offer = contract().handle((_, context) => loop(['lookUp'])(context));
    worker = await agent('helpdesk', offer).start(client);
    expect([await client.request('helpdesk', 'support'), called()]).toEqual(['Done.', ['lookUp']]);
    await closed();
  });

  it('does not connect in a check or a rehearsal', async () => {
    const names = ['lookUp', 'refund'];
    const id = await submit(support(loop(names)));
    await suspended(id);
    const { findings } = await checkWorkflows(support(loop(names)), { from: client });
    expect([findings, connects]).toEqual([[], 1]);
    await client.approve(id);
    await client.result(id);
    const changed = support(loop(names, { system: 'Be brief.' }));
    const { cases } = await rehearseWorkflows(changed, { from: client, budget: { usd: 1 } });
    expect([cases.map(({ rehearsed }) => rehearsed.group), called(), connects]).toEqual([['same'], names, 2]);
  });
});
