// The names that manifests may use: settings, CLI commands and reference agents.

import { parse } from 'yaml';
import { deployableAgents } from '../../samples/src/agents.js';
import { settings } from '../../src/base/process/config.js';
import { poolUser, senderProblem } from '../../src/core/access/identity.js';
import { variableOf } from '../../src/interfaces/cli/commands/access/secrets-file.js';
import { createProgram } from '../../src/interfaces/cli/main.js';
import { readRoster } from '../../src/modules/tenancy/server-users/roster.js';

/** Variables that libraries read themselves. */
const OTHERS = [
  'OTEL_SERVICE_NAME',
  'OTEL_RESOURCE_ATTRIBUTES',
  'OTEL_EXPORTER_OTLP_PROTOCOL',
  'OTEL_EXPORTER_OTLP_HEADERS',
  'NODE_EXTRA_CA_CERTS',
  'PGUSER',
  'PGPASSWORD',
];

export const isSetting = (name: string): boolean => name in settings.shape || OTHERS.includes(name);

/** Validates the names and values of settings. A value that is not known statically is undefined. */
export function wrongSettings(environment: Readonly<Record<string, string | undefined>>): string[] {
  return Object.entries(environment).flatMap(([name, value]) => {
    if (!isSetting(name)) return [`${name} is no setting`];
    const shape = settings.shape[name as keyof typeof settings.shape];
    if (shape === undefined || value === undefined || value === '') return [];
    const parsed = shape.safeParse(value);
    return parsed.success ? [] : [`${name}: ${parsed.error.issues[0]!.message}`];
  });
}

const program = createProgram();

/** Validates the arguments of an image's entry point, which is `muster` except for reference agents. */
export function wrongCommand(words: readonly string[]): string | undefined {
  const at = words.findIndex((word) => word.endsWith('reference-agent.js'));
  if (at >= 0) return deployableAgents.has(words[at + 1] ?? '') ? undefined : `there is no agent '${words[at + 1]}'`;
  const rest = words.filter((word) => word !== 'node' && word !== 'muster' && !word.endsWith('muster.cjs'));
  let command = program;
  for (;;) {
    const next = command.commands.find((child) => child.name() === rest[0]);
    if (next === undefined) break;
    command = next;
    rest.shift();
  }
  if (command.parent === null || command.commands.length > 0) return `there is no command '${words.join(' ')}'`;
  const options = command.options.flatMap(({ short, long }) => [short, long]);
  return rest.find((word) => word.startsWith('-') && !options.includes(word));
}

/** Validates the login of a process. `agent`: the kind and id of an agent, whose pool must be in the roster. */
export function wrongLogin(
  { MUSTER_USER: user = 'nobody', MUSTER_PASSWORD: password }: Readonly<Record<string, string | undefined>>,
  passwords: Readonly<Record<string, string | undefined>>,
  roster: string,
  agent?: readonly [kind: string, id: string],
): string[] {
  const found = password === passwords[variableOf(user)] ? [] : [`it has another password than ${user}`];
  if (agent === undefined) return user === 'muster.manager' ? found : [...found, `it is ${user}`];
  const [kind, id] = agent;
  const why = senderProblem('required', 'muster', id, user);
  if (why !== undefined) found.push(`${id} may not speak as itself: ${why}`);
  const pool = readRoster(parse(roster)).agents.find((one) => poolUser('muster', one.id) === user);
  const offers = deployableAgents.get(kind)?.definition.offers.map(({ name }) => name);
  if (String(pool?.capabilities) !== String(offers)) found.push(`agents.yaml does not let ${user} do ${offers}`);
  return found;
}

/** A tag must pin a version. `latest`, a missing tag or a bare name would change over time. */
export const isPinned = (image: string): boolean => /@sha256:[0-9a-f]{64}$|:v?\d[\w.-]*$/.test(image);
