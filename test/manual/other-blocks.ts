// The blocks of the manual that no call of example() takes: those that other tests read in their own way, and those that
// cannot run in a test. Paths of tests are below test/.
import { BLOCKS, type Block, blockOf } from './blocks.js';

export interface Follower {
  readonly test: string;
  readonly runs: (block: Block) => boolean;
  /** What the test's source must contain, as evidence that it reads this block. */
  readonly names: (block: Block) => string;
}

const fileOf = ({ marker }: Block): string => /^(?:file|output): examples\/(.*)/.exec(marker)?.[1] ?? '';
const baseOf = (block: Block): string => fileOf(block).replace(/^.*\//, '');

/** A test that follows a page, or the part of it that `runs` selects. */
const follows = (test: string, page: string, runs: Follower['runs'] = () => true): Follower => ({
  test,
  runs: (block) => block.page === page && runs(block),
  names: () => page,
});
/** A test that runs files of examples/. test/contracts/manual.test.ts compares them with their quotations. */
const runsFiles = (test: string, files: RegExp, names = baseOf): Follower => ({
  test,
  runs: (block) => files.test(fileOf(block)),
  names,
});
/** A test that runs the one block with these words, or a file that it compares with the block. */
const runsBlock = (test: string, page: string, words: string, name = page): Follower => ({
  test,
  runs: (block) => block === blockOf(page, words),
  names: () => name,
});

const isCommandOrResponse = (block: Block): boolean =>
  block.language === 'sh' || (block.language === 'json' && BLOCKS[BLOCKS.indexOf(block) - 1]!.language === 'sh');

const RELEASES_EXAMPLE = 'Example: three incompatible releases';

/** The first that fits counts. */
export const FOLLOWERS: readonly Follower[] = [
  follows('e2e/readme.full.test.ts', 'README', ({ section }) => /^(Publish a DAG|Write a workflow)/.test(section)),
  follows('e2e/tutorial.full.test.ts', 'start/tutorial'),
  follows('e2e/production.full.test.ts', 'start/production'),
  follows('e2e/production.full.test.ts', 'guides/changes'),
  follows('e2e/production.full.test.ts', 'guides/releases', ({ section }) => section === RELEASES_EXAMPLE),
  follows('interfaces/api/page.full.test.ts', 'integrations/http', isCommandOrResponse),
  ...['lib/orders.ts', 'worker.ts', 'app/api/orders/route.ts', 'lib/muster.ts', 'telemetry.ts'].map((file) =>
    runsBlock(
      'e2e/application.live.test.ts',
      'guides/application',
      `// ${file}`,
      file === 'lib/orders.ts' ? 'worker.ts' : file,
    ),
  ),
  runsBlock('e2e/application.live.test.ts', 'guides/models', '// models.ts', 'models.ts'),
  runsBlock('sim/docs.slow.test.ts', 'guides/testing', 'await simulate('),
  runsBlock('interfaces/mcp/exposed.full.test.ts', 'integrations/mcp', '"words":3'),
  runsBlock('python/package.full.test.ts', 'integrations/python', 'Checked api.py'),
  runsBlock('adoption/adoption.full.test.ts', 'integrations/rabbitmq', 'const unwrap'),
  runsBlock('app/telemetry/step-spans.full.test.ts', 'operations/tracing', 'langchain.com'),
  runsFiles('e2e/hello.live.test.ts', /^(hello\.mjs|two-processes\/)/),
  runsFiles('e2e/incident.full.test.ts', /^incident\.mjs/),
  runsFiles('core/data/values/values-in-memory.full.test.ts', /^large-result\.mjs/),
  runsFiles('interfaces/mcp/exposed.full.test.ts', /^mcp-tools\.mjs/),
  runsFiles('protocol/http-shell.live.test.ts', /^http\//),
  runsFiles('python/examples.live.test.ts', /^python\/(workflows|support_desk)\.py/),
  runsFiles('python/package.full.test.ts', /^python\/(ask_)?reviewer\.py/),
  runsFiles('python/messaging.full.test.ts', /^python\/team\.py/),
  runsFiles('samples/recipes.slow.test.ts', /^recipes\//, (block) => baseOf(block).replace(/\.ts$/, '')),
  // examples/patterns.mjs loads it.
  runsFiles('e2e/guide-examples.full.test.ts', /^review-loop\.yaml/, () => "'patterns',"),
  runsFiles('e2e/guide-examples.full.test.ts', /^[\w-]+\.mjs/, (block) => `'${baseOf(block).replace('.mjs', '')}',`),
];

export interface Exemption {
  readonly reason: string;
  /** The test that checks the most of these blocks, in any tier. checks.test.ts also parses every shell example. */
  readonly instead?: string;
  readonly blocks: readonly (readonly [page: string, words: string])[];
}

const KUBERNETES = 'They need a Kubernetes cluster.';
const DOCKER = 'They need a Docker engine.';

export const EXEMPTIONS: readonly Exemption[] = [
  {
    reason: 'It shows a night of a fleet, and the repair on the next morning.',
    instead: 'interfaces/cli/history.live.test.ts',
    blocks: [['guides/task-trees', 'muster history --label']],
  },
  {
    reason: 'They install a checkout or a project from a registry, which takes minutes.',
    instead: 'e2e/init.full.test.ts',
    blocks: [['start/install', 'muster init worker']],
  },
  {
    reason: 'They install a checkout and start its demo, and CI itself runs `npm test`.',
    instead: 'e2e/start.full.test.ts',
    blocks: [['README', 'npm start']],
  },
  {
    reason: 'They install the package from a tarball, with its dependencies from a registry.',
    instead: 'e2e/package.full.test.ts',
    blocks: [['start/install', '.tgz']],
  },
  {
    reason: "They install from the repository's URL.",
    instead: 'python/package.full.test.ts',
    blocks: [
      ['integrations/python', 'pip install'],
      ['integrations/python-langgraph', 'pip install'],
      ['integrations/python-pydantic-ai', 'pip install'],
    ],
  },
  {
    reason: 'They install the newest packages of other projects. The examples run with locked versions.',
    instead: 'manual/applications.full.test.ts',
    blocks: [['integrations/ai-sdk', 'npm install']],
  },
  {
    reason: 'They install the newest packages of other projects. The examples run with locked versions.',
    instead: 'e2e/guide-examples.full.test.ts',
    blocks: [['integrations/langgraph', 'npm install']],
  },
  {
    reason: "They change the host's own servers and services.",
    instead: 'e2e/production.full.test.ts',
    blocks: [
      ['start/production', 'apt-get install'],
      ['start/production', '[Service]'],
    ],
  },
  {
    reason: 'It starts its own servers and needs a browser, which takes too long for CI.',
    instead: 'e2e/research.full.test.ts',
    blocks: [['guides/reference-workflows', 'research/server.mjs']],
  },
  {
    reason: 'They need Claude Code, which is a paid product.',
    instead: 'interfaces/mcp/exposed.full.test.ts',
    blocks: [['integrations/mcp', 'claude mcp add --transport']],
  },
  {
    reason: 'They need Claude Code, which is a paid product.',
    instead: 'interfaces/mcp/mcp.full.test.ts',
    blocks: [['integrations/mcp', 'claude mcp add swarm']],
  },
  {
    reason: 'It changes a policy of the whole broker, so its test starts a private one, which takes too long for CI.',
    instead: 'access/address-policy.full.test.ts',
    blocks: [['operations/deployment', 'set_policy']],
  },
  {
    reason: DOCKER,
    instead: 'containers/compose.suite.ts',
    blocks: [
      ['operations/deployment', 'docker compose up --build'],
      ['operations/deployment', 'MUSTER_APP_PASSWORD'],
      ['operations/deployment', 'docker build -t helpdesk'],
      ['operations/deployment', 'FROM muster:local'],
    ],
  },
  {
    reason: DOCKER,
    blocks: [
      ['operations/deployment', 'in_redis() {'],
      ['operations/upgrading', 'docker compose build'],
    ],
  },
  {
    reason:
      'They need servers that may be restarted. test/upgrade/backup.live.test.ts runs the lines for PostgreSQL in CI.',
    instead: 'faults/backup-restore.full.test.ts',
    blocks: [
      ['operations/deployment', 'pg_dump'],
      ['operations/deployment', 'pg_restore'],
    ],
  },
  {
    reason: KUBERNETES,
    instead: 'deploy/chart.check.ts',
    blocks: [
      ['operations/kubernetes', 'helm install'],
      ['operations/kubernetes', 'in_redis() {'],
    ],
  },
  { reason: KUBERNETES, instead: 'e2e/deployed.full.test.ts', blocks: [['operations/kubernetes', 'submit greet']] },
  { reason: KUBERNETES, instead: 'cluster/main.ts', blocks: [['operations/kubernetes', 'test:cluster']] },
  {
    reason: KUBERNETES,
    instead: 'deploy/cluster.check.ts',
    blocks: [
      ['operations/kustomize', 'kind load'],
      ['operations/kustomize', '# updates users and queues first'],
      ['operations/kustomize', 'in_redis() {'],
    ],
  },
  {
    reason: KUBERNETES,
    blocks: [
      ['guides/notifications', 'kubectl'],
      ['operations/kubernetes', 'grep Waiting'],
      ['operations/kustomize', 'port-forward'],
      ['operations/kustomize', 'mkdir keys'],
    ],
  },
  {
    reason: 'They configure a server with certificates. Tests of TLS write their own configuration.',
    blocks: [
      ['operations/security', 'listeners.ssl.default'],
      ['operations/security', 'auth_mechanisms.1'],
    ],
  },
  { reason: 'It needs Loki.', blocks: [['operations/observability', '{app="muster"']] },
  {
    reason: 'It is a diagram.',
    instead: 'contracts/manual.test.ts',
    blocks: [['start/concepts', 'stateDiagram']],
  },
  {
    reason: 'It is a diagram, which the build of the site parses.',
    instead: 'e2e/site.full.test.ts',
    blocks: [['start/concepts', 'flowchart']],
  },
  {
    reason: 'They are illustrations or syntax, and not code or literal output.',
    blocks: [
      ['README', 'publisher ──>'],
      ['guides/priority', 'Queued for 1.0 s'],
      ['operations/servers', 'PRIMARY_NAME'],
      ['operations/tracing', 'the DAG is stored'],
    ],
  },
];
