// Checks the examples that cannot run here with the code that would read them: the CLI's parser, the schemas of the
// settings, the roster and the chart, and bash.
import { spawnSync } from 'node:child_process';
import Ajv from 'ajv';
import { parse } from 'yaml';
import { isolatedConfig, settings } from '../../src/base/process/config.js';
import { createProgram } from '../../src/interfaces/cli/main.js';
import type { Command } from '../../src/interfaces/cli/program/command.js';
import { readRoster } from '../../src/modules/tenancy/server-users/roster.js';
import { BLOCKS, example, read } from './blocks.js';

const SERVERS = { AMQP_URL: 'amqp://localhost', REDIS_URL: 'redis://localhost' };
/** `muster` as a command, also behind a variable, `npx`, `kubectl exec` or `docker compose exec`. Captures its arguments. */
const MUSTER_COMMAND =
  /(?:^|\$\(|&& |=\S+ |npx | -- |exec manager )muster ((?:'[^']*'|"(?:\$\(.*\)|[^"])*"|[^\n'"#|&<>);])+)/gm;

const commandsIn = (script: string): string[][] =>
  [...script.replaceAll('\\\n', '').matchAll(MUSTER_COMMAND)]
    .map(([, line]) =>
      line!.match(/(?:'[^']*'|"(?:\$\(.*\)|[^"])*"|[^\s'"])+/g)!.map((word) => word.replace(/^(['"])(.*)\1$/, '$2')),
    )
    .filter(([first]) => first !== '$@');

/** Replaces every action, so that parsing runs nothing. */
function disarm(command: Command): void {
  command.configureOutput({ writeErr: () => undefined });
  if (Reflect.get(command, '_actionHandler') !== null) command.action(() => undefined);
  command.commands.forEach(disarm);
}

/** The commands that the CLI would refuse before it runs them, each with its error. */
function refusedIn(script: string): string[] {
  return commandsIn(script).flatMap((words) => {
    const program = createProgram(words);
    disarm(program);
    try {
      program.parse(words, { from: 'user' });
      return [];
    } catch (error) {
      return [`muster ${words.join(' ')}: ${(error as Error).message}`];
    }
  });
}

const scripts = BLOCKS.filter(({ language }) => ['sh', 'console'].includes(language)).map((block) => ({
  ...block,
  code: block.language === 'console' ? block.code.match(/(?<=^\$ ).*/gm)!.join('\n') : block.code,
}));

it('the CLI accepts the arguments of every command in a shell example', () => {
  expect(scripts.flatMap(({ page, code }) => refusedIn(code).map((problem) => `${page}: ${problem}`))).toEqual([]);
});

it.each([
  'muster task lst',
  'ID=$(npx muster submit greet --inpt 1)',
  'kubectl exec deploy/m -- muster task show',
  'A=1 muster status extra',
])('the check refuses: %s', (script) => {
  expect(refusedIn(script)).toHaveLength(1);
});

it('every shell example has the syntax of bash', () => {
  const script = scripts.map(({ code }) => `{\n${code}\n}`).join('\n');
  expect(spawnSync('bash', ['-n'], { input: script, encoding: 'utf8' })).toMatchObject({ status: 0, stderr: '' });
});

it.each([
  ['a file that is watched', example('guides/agents', '--watch')],
  ['a coding agent', example('guides/coding-agents', 'muster submit implement')],
  ['the planner', example('guides/planner', 'muster ask')],
  ['the trial of a task', example('guides/runs', 'muster task try')],
  ['a rehearsal', example('guides/rehearsal', 'workflow rehearse')],
  ['a replay on the current release', example('guides/releases', '--current-release')],
  ['operations as tools', example('integrations/mcp', '--tool')],
  ['the dashboard', example('operations/observability', 'muster open')],
  ['managed servers', example('operations/deployment', 'doctor --agents')],
  ['a roster', example('operations/security', 'access render').replaceAll('$ ', '')],
  ['roles', example('operations/security', '--redis --postgres').replaceAll('$ ', '')],
])('the example of %s has commands that the CLI accepts', (_, script) => {
  expect(commandsIn(script)).not.toEqual([]);
  expect(refusedIn(script)).toEqual([]);
});

describe('settings', () => {
  const assignments = (script: string): [string, string][] =>
    [...script.matchAll(/^(?:export )?(\w+)=(?:'([^']*)'|(\S*))/gm)].map(([, name, quoted, plain]) => [
      name!,
      quoted ?? plain!,
    ]);
  /** Each line of these is an alternative to the others. */
  const alternatives =
    example('guides/large-values', 'MUSTER_BLOBS=s3') + example('operations/servers', 'redis+cluster://');

  it.each([
    ...alternatives.trimEnd().split('\n'),
    example('guides/database', 'MUSTER_OUTBOX_URL='),
    example('operations/security', 'MUSTER_OIDC_ISSUER='),
    example('operations/security', 'auth_mechanism=external'),
    example('operations/servers', 'MUSTER_PARTITIONS='),
    example('operations/tracing', 'MUSTER_TRACE_URL='),
  ])('are accepted: %s', (script) => {
    const given = Object.fromEntries(assignments(script));
    expect(Object.keys(given).filter((name) => !(name in settings.shape))).toEqual([]);
    // The hosts of the Redis examples are in a private network.
    const network = /^REDIS_URL/.test(script) && { MUSTER_INSECURE: 'allow' };
    const keys = /s3:/.test(script) && { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b' };
    expect(isolatedConfig({ ...SERVERS, ...network, ...keys, ...given })).toMatchObject({
      stated: expect.arrayContaining(Object.keys(given)),
    });
  });
});

it.each([
  example('integrations/rabbitmq', 'queues: [orders]'),
  example('integrations/rabbitmq', 'destinations:'),
  example('operations/security', 'id: fixer'),
  example('operations/security', 'id: fixer')
    .replace(/^# users:.*/m, 'users:')
    .replace(/^#/gm, ''),
  example('operations/security', 'nightly-report'),
  example('operations/security', "'billing-*', greet"),
  `agents:\n${example('operations/deployment', 'id: helpdesk')}`,
])('a roster is accepted: %s', (text) => {
  const document = parse(text);
  expect(readRoster(document)).toMatchObject({
    agents: (document.agents ?? []).map(({ id }: { id: string }) => ({ id })),
  });
});

it("the values of a release fit the chart's schema", () => {
  const validate = new Ajv({ strict: false }).compile(JSON.parse(read('deploy/k8s/chart/values.schema.json')));
  validate({
    ...parse(read('deploy/k8s/chart/values.yaml')),
    ...parse(example('operations/kubernetes', 'oldReleases')),
  });
  expect(validate.errors).toBeNull();
});

it('a service fits into compose.yaml, and has only known settings', () => {
  const service = example('operations/deployment', '<<: *muster');
  // It follows the other services, since it refers to their anchors.
  const file = read('deploy/compose/compose.yaml').replace(/(?<=^services:\n[\s\S]*?)^(?=\w)/m, service);
  const { environment, image } = parse(file, { merge: true, maxAliasCount: -1 }).services.helpdesk;
  expect([image, environment.MUSTER_USER]).toEqual(['helpdesk:1', 'muster.pool.helpdesk']);
  expect(service.match(/(?<=^ +)MUSTER_\w+/gm)!.filter((name) => !(name in settings.shape))).toEqual([]);
});
