// A night of the template `fleet` in a real Jaeger, which this file installs from conda-forge unless it is on PATH.
// As an administrator: one process is the publisher, the agents and their manager.
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { environmentOf } from '../../interfaces/cli/terminal.js';
import { eventually } from '../../support/eventually.js';
import { aFolder, root, run } from '../../support/muster-program.js';
import { world } from '../../support/world.js';

const { startJaeger } = require('../../../scripts/install/jaeger.cjs') as {
  startJaeger(): Promise<{ url: string; collectorUrl: string; stop(): void }>;
};

/** Repairs the pull request of `ledger`, whose main branch has another name. */
const NIGHT = `
  import { setTimeout } from 'node:timers/promises';
  import amqp from 'amqplib';
  import { connect } from 'muster';
  import { demoServices, TROUBLE } from './src/demo.ts';
  import { createFleet } from './src/fleet.ts';
  import { openPublisher } from './src/publisher.ts';
  const client = await connect();
  const trouble = { ...TROUBLE };
  const agents = createFleet('night', demoServices((ms) => setTimeout(ms / 100), trouble));
  await Promise.all(agents.map((agent) => agent.start(client)));
  const { AMQP_URL, MUSTER_PREFIX: prefix } = process.env;
  const connection = await amqp.connect(AMQP_URL);
  const user = decodeURIComponent(new URL(AMQP_URL).username) || 'guest';
  await (await openPublisher(await connection.createConfirmChannel(), { user, prefix, onOutcome() {} }))('mon');
  await new Promise((next) => process.stdin.once('data', next));
  trouble.renamed = undefined;
  while ((await client.deadLetters.replay({ capability: 'open-pr' })).redriven === 0) await setTimeout(50);
`;

const EXPECTED = [
  'submit Upgrade ledger',
  '  Upgrade ledger: completed',
  '  Upgrade ledger: failed',
  '    pr: completed',
  '    pr: dead',
  '      dead letter',
  '      process open-pr',
  '      process open-pr',
  '      process open-pr',
  '      process open-pr',
  '    scan: completed',
  '      process scan',
  '    test: completed',
  '      process test',
  '    upgrade: completed',
  '      process upgrade',
];

interface JaegerSpan {
  readonly spanID: string;
  readonly operationName: string;
  readonly references: readonly { readonly refType: string; readonly spanID: string }[];
  readonly tags: readonly { readonly key: string; readonly value: unknown }[];
  readonly warnings: readonly string[] | null;
}

function tree(spans: readonly JaegerSpan[], parent?: string): string[] {
  const parentOf = ({ references }: JaegerSpan) => references.find(({ refType }) => refType === 'CHILD_OF')?.spanID;
  const lineOf = ({ operationName, tags }: JaegerSpan): string =>
    [operationName, ...tags.filter(({ key }) => /^muster\.\w+\.status$/.test(key)).map(({ value }) => value)].join(
      ': ',
    );
  const children = spans.filter((span) => parentOf(span) === parent);
  return children
    .map((span) => [lineOf(span), ...tree(spans, span.spanID).map((line) => `  ${line}`)])
    .sort()
    .flat();
}

it('finds the run of a repository by its label, and shows its repair', async () => {
  const project = aFolder();
  cpSync(join(root, 'templates/fleet'), project, { recursive: true });
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(root, join(project, 'node_modules/muster'));
  for (const name of ['zod', 'amqplib'])
    symlinkSync(join(root, 'node_modules', name), join(project, 'node_modules', name));
  const jaeger = await startJaeger();
  const w = await world({ settings: { MUSTER_TRACES: 'jaeger', MUSTER_JAEGER_ENDPOINT: jaeger.collectorUrl } });
  const env = { ...environmentOf(w), OTEL_BSP_SCHEDULE_DELAY: '50', MUSTER_STAND_IN: 'on' };
  const night = run(project, ['--input-type=module', '--eval', NIGHT], env);
  try {
    const query = new URLSearchParams({ service: 'muster-night-upgrader', tags: '{"repo":"ledger"}' });
    const search = async () =>
      ((await (await fetch(`${jaeger.url}/api/traces?${query}`)).json()) as { data: { spans: JaegerSpan[] }[] }).data;
    await eventually(search, ([first]) => tree(first?.spans ?? []).includes('  Upgrade ledger: failed'), {
      withinMs: 60_000,
    });
    night.process.stdin!.write('repair');
    const traces = await eventually(search, ([first]) => tree(first?.spans ?? []).length >= EXPECTED.length, {
      withinMs: 60_000,
    });
    expect(traces.map(({ spans }) => tree(spans))).toEqual([EXPECTED]);
    // Jaeger takes a span that begins after the end of its parent for a wrong clock.
    const warnings = traces[0]!.spans.flatMap((span) => span.warnings ?? []);
    expect(warnings.filter((text) => !text.startsWith('clock skew adjustment disabled'))).toEqual([]);
  } finally {
    night.process.kill('SIGKILL');
    await night.ended;
    await w.close();
    jaeger.stop();
  }
}, 180_000);
