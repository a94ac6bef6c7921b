// The examples of these pages print the documented output, both without services and on all three servers, where
// the client and each agent have their logins of `muster access apply`.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { DeployedWorld } from '../support/deployed-world.js';
import { postgresSettings } from '../support/postgres.js';

const root = path.resolve(__dirname, '../..');

let w: DeployedWorld;
beforeAll(async () => {
  w = await DeployedWorld.open({ settings: { ...(await postgresSettings()), MUSTER_BLOBS } });
});
afterAll(() => w.close());

const blobs = mkdtempSync(path.join(tmpdir(), 'muster-blobs-'));
const MUSTER_BLOBS = pathToFileURL(blobs).href;
afterAll(() => rmSync(blobs, { recursive: true }));

let examples: ChildProcess;
let errors = '';
let isRunning = false;
function start(): void {
  const { AMQP_URL: _, REDIS_URL: __, MUSTER_PREFIX: ___, ...rest } = process.env;
  examples = fork(path.join(__dirname, 'example-process.mjs'), {
    cwd: tmpdir(),
    env: { ...rest, MUSTER_LOG_LEVEL: 'silent' },
    silent: true,
  });
  examples.stderr!.setEncoding('utf8').on('data', (text: string) => {
    errors += text;
  });
}
beforeAll(start);
// An example that has timed out must not block the later ones.
afterEach(() => {
  if (!isRunning) return;
  isRunning = false;
  examples.kill('SIGKILL');
  start();
});
afterAll(() => void examples.kill('SIGKILL'));

/** What an example prints. */
function run(file: string, environment: Record<string, string> = {}): Promise<string> {
  return new Promise((resolve, reject) => {
    const ended = (code: number | null): void => reject(new Error(`${file} ended its process (${code}).\n${errors}`));
    examples.once('exit', ended).once('message', (out) => {
      isRunning = false;
      examples.off('exit', ended);
      resolve(String(out));
    });
    isRunning = true;
    errors = '';
    examples.send({ file: pathToFileURL(file).href, environment });
  });
}

/** The agents and capabilities of each example, for the roster. */
const EXAMPLES: readonly (readonly [page: string, owns: readonly (readonly [agent: string, capability: string])[]])[] =
  [
    ['rehearsal', []],
    ['autonomy', [['keeper', 'restart']]],
    ['notifications', []],
    ['events', []],
    [
      'untrusted',
      [
        ['ann', 'browse'],
        ['ann', 'deploy'],
      ],
    ],
    [
      'planner',
      [
        ['releaser', 'check-pr'],
        ['releaser', 'release-pr'],
        ['releaser', 'plan-and-run'],
      ],
    ],
    ['webhooks', []],
    ['existing-queues', []],
    ['breakers', [['cashier', 'charge']]],
    ['models', [['critic', 'rate']]],
    ['provider-errors', [['writer', 'ask']]],
    ['artifacts', [['ann', 'squares']]],
    ['retries', [['cashier', 'charge']]],
    [
      'locks',
      [
        ['ann', 'deploy'],
        ['bob', 'deploy'],
      ],
    ],
    [
      'agent-registry',
      [
        ['paris', 'transcribe'],
        ['oslo', 'transcribe'],
      ],
    ],
    [
      'requests',
      [
        ['careful', 'estimate'],
        ['hopeful', 'estimate'],
      ],
    ],
    [
      'budgets',
      [
        ['ann', 'ask'],
        ['ann', 'research'],
      ],
    ],
    ['tenants', [['ann', 'chat']]],
    ['outcomes', [['ann', 'announce']]],
    [
      'cancel-tree',
      [
        ['worker', 'research'],
        ['worker', 'summarize'],
      ],
    ],
    [
      'cost',
      [
        ['ann', 'summarize'],
        ['ann', 'research'],
      ],
    ],
    [
      'task-trees',
      [
        ['ann', 'research'],
        ['ann', 'summarize'],
      ],
    ],
    [
      'handoffs',
      [
        ['ann', 'review'],
        ['ben', 'audit'],
      ],
    ],
    [
      'langgraph',
      [
        ['worker', 'count-words'],
        ['worker', 'publish'],
      ],
    ],
    [
      'waiting',
      [
        ['worker', 'measure'],
        ['worker', 'publish'],
      ],
    ],
    [
      'sessions',
      [
        ['ann', 'investigate'],
        ['bob', 'investigate'],
        ['cid', 'investigate'],
      ],
    ],
    [
      'workflows',
      [
        ['ops', 'ship'],
        ['ops', 'test'],
      ],
    ],
    [
      'patterns',
      [
        ['ops', 'write'],
        ['ops', 'review'],
        ['ops', 'release'],
        ['ops', 'run-pattern'],
      ],
    ],
    [
      'runs',
      [
        ['ann', 'check'],
        ['ann', 'report'],
      ],
    ],
    [
      'a2a-remote',
      [
        ['bridge', 'translate'],
        ['bridge', 'translate-cleanup'],
      ],
    ],
    ['adapter', [['helpdesk', 'support']]],
    ['ai-sdk', [['helpdesk', 'support']]],
    ['mcp-client', [['helpdesk', 'support']]],
    ['streaming', [['ann', 'narrate']]],
    ['browsers', [['writer', 'answer']]],
    ['ordering', [['ann', 'reply']]],
    ['logs', [['ann', 'import-orders']]],
    [
      'votes',
      [
        ['ann', 'review'],
        ['bob', 'review'],
        ['cy', 'review'],
      ],
    ],
    [
      'threads',
      [
        ['reviewer', 'review'],
        ['planner', 'plan'],
      ],
    ],
  ];

/** The pages of the examples that have no guide of the same name. */
const PAGES: Record<string, string> = {
  'a2a-remote': 'integrations/a2a',
  adapter: 'integrations/writing-an-adapter',
  'ai-sdk': 'integrations/ai-sdk',
  artifacts: 'guides/large-values',
  browsers: 'guides/streaming',
  'cancel-tree': 'guides/cancellation',
  cost: 'guides/budgets',
  'existing-queues': 'integrations/rabbitmq',
  handoffs: 'guides/collaboration',
  langgraph: 'integrations/langgraph',
  logs: 'guides/task-trees',
  'mcp-client': 'integrations/mcp',
  outcomes: 'guides/rehearsal',
  'provider-errors': 'guides/models',
  sessions: 'guides/collaboration',
  threads: 'guides/collaboration',
  votes: 'guides/collaboration',
};

/** These make calls that docs/operations/security.md reserves for operators, need a grant, or start a manager. */
const CLIENT_LOGINS: Record<string, string> = {
  autonomy: 'operator',
  events: 'manager',
  'existing-queues': 'operator',
  notifications: 'manager',
  tenants: 'operator',
  webhooks: 'operator',
};

describe.each(EXAMPLES)('the example of %s', (name, owns) => {
  const file = path.join(root, `examples/${name}.mjs`);
  const page = readFileSync(path.join(root, `docs/${PAGES[name] ?? `guides/${name}`}.md`), 'utf8');
  const printed = new RegExp(`<!-- output: examples/${name}.mjs -->\\n\`\`\`.*\\n([\\s\\S]*?)\`\`\``).exec(page)![1]!;

  it('prints the documented output without any services', async () => {
    expect(await run(file)).toBe(printed);
  }, 120_000);

  it('prints the same with restricted logins', async () => {
    const ids = [...new Set(owns.map(([id]) => id))];
    const agents = ids.map((id) => ({
      id,
      capabilities: owns.flatMap(([agent, offer]) => (agent === id ? offer : [])),
    }));
    await w.logins.apply({ agents });
    const EXAMPLE_LOGINS = JSON.stringify(Object.fromEntries(ids.map((id) => [id, w.logins.as(`agent.${id}`)])));
    const client = w.logins.as(CLIENT_LOGINS[name] ?? 'publisher');
    expect(await run(file, { ...client, EXAMPLE_LOGINS, MUSTER_METRICS_PORT: '0' })).toBe(printed);
  }, 120_000);
});

it('no example keeps its process running', async () => {
  const ended = once(examples, 'exit');
  examples.disconnect();
  expect(await ended).toEqual([0, null]);
}, 120_000);
