// The format of a project's commands, and the two files that hold them: the operator's and the base branch's.
import { realpath } from 'node:fs/promises';
import { isAbsolute } from 'node:path';
import { type ParsedSettings, parseSettings, ReferenceFailure, readSettings } from 'muster/repositories';
import { z } from 'zod';
import type { Command } from './defaults.js';
import type { BaseBranch, Lineage } from './tree.js';

export const PROJECT_FILE = 'muster-project.yaml';

export const directoryField = z.string().min(1).max(1024);
export const environmentField = z.string().regex(/^[^\0]{1,100}$/, 'must have 1 to 100 characters');
export const isUrl = (text: string): boolean => /^https?:\/\//i.test(text);
const isAddress = (text: string) => isUrl(text) && URL.canParse(text) && !/[\s$]|\/\/[^/]*@/.test(text);
const ADDRESS = 'must be an http or https URL without credentials or variables';

const command = z
  .string()
  .max(10_000)
  .regex(/^[^\0]*[^\s\0][^\0]*$/, 'must be a shell command');
const step = z.union([command, z.literal(false)], 'must be a shell command, or false to skip the step');
const target = z
  .strictObject({
    deploy: command,
    health: command.refine((text) => !isUrl(text) || isAddress(text), ADDRESS),
    rollback: command,
    url: z.string().refine(isAddress, ADDRESS),
  })
  .partial();
const repositorySettings = z
  .strictObject({
    install: step,
    test: step,
    build: step,
    directory: directoryField,
    ...target.shape,
    environments: z.record(environmentField, target),
    timeout_seconds: z.int().min(1).max(86_400),
    health_seconds: z.int().min(1).max(3_600),
  })
  .partial();
const variable = z
  .string()
  .regex(/^[A-Za-z_]\w*$/, 'must be the name of an environment variable')
  .refine((name) => !/^(MUSTER_.*|AMQP_URL|REDIS_URL)$/.test(name), "Muster's own settings are not passed on");
/** Only the operator can give a project the agent's variables. */
const operatorSettings = repositorySettings.extend({ env: z.array(variable).max(100).optional() });
const operatorFile = z.record(
  z.string().refine((key) => isAbsolute(key) || key.includes(':'), 'must be an absolute path or the URL of a remote'),
  operatorSettings,
);

export type Settings = z.infer<typeof operatorSettings>;
export type TargetSettings = z.infer<typeof target>;

/** `-e`: a command of several lines fails with its first failing line. */
export const shellCommand = (text: string): Command => ({ argv: ['sh', '-ec', text], text: text.trim() });

/** The operator's entry for the repository: by its path if there is one, and otherwise by its remote. */
export async function settingsOfOperator(file: string | undefined, { paths, origin }: Lineage): Promise<Settings> {
  if (file === undefined) return {};
  const where = `MUSTER_PROJECTS (${file})`;
  const entries = new Map<string, Settings>();
  for (const [key, settings] of Object.entries(usable(readSettings(operatorFile, file), where))) {
    const identity = await identityOf(key);
    if (entries.has(identity)) throw invalidProject(where, `it has two entries for ${identity}`);
    entries.set(identity, settings);
  }
  const identities = await Promise.all([...paths, ...(origin === undefined ? [] : [origin])].map(identityOf));
  return identities.map((identity) => entries.get(identity)).find((found) => found !== undefined) ?? {};
}

export async function settingsOfBranch({ name, tip }: BaseBranch): Promise<Settings> {
  const text = await tip.read(PROJECT_FILE);
  if (text === undefined) return {};
  return usable(
    parseSettings(repositorySettings, text.replace(/^\ufeff/, '')),
    `${PROJECT_FILE} on the branch ${name}`,
  );
}

/** The same for all clones and mirrors of one repository. */
export const repositoryIdentity = ({ paths, origin }: Lineage): Promise<string> => identityOf(origin ?? paths.at(-1)!);

/** The same for all spellings of a path, and for the HTTPS and SSH addresses of a remote. */
async function identityOf(place: string): Promise<string> {
  if (isAbsolute(place)) return realpath(place).catch(() => place);
  const address = place.includes('://') ? place : `ssh://${place.replace(/:\/?/, '/')}`;
  if (!URL.canParse(address)) return place;
  const { host, pathname } = new URL(address);
  return `${host.toLowerCase()}${pathname.replace(/(\.git)?\/*$/, '')}`;
}

function usable<T>(read: ParsedSettings<T>, where: string): T {
  if ('problem' in read) throw invalidProject(where, read.problem);
  return read.value;
}

export function invalidProject(where: string, problem: string): ReferenceFailure {
  return new ReferenceFailure('PROJECT_INVALID', {
    why: `${where} cannot be used: ${problem}.`,
    effect: 'No command was run.',
    next: 'Correct it; docs/samples/project-commands.md describes the fields.',
  });
}
