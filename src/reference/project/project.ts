// Resolves the commands of a project. Invariant: a configured command comes from the operator or from the tip of the
// base branch, and never from the commit on which it runs.
import { z } from 'zod';
import { quoted } from '../../repositories/errors.js';
import type { ReferenceContext, Target } from '../context.js';
import { type Command, defaultsOf } from './defaults.js';
import {
  invalidProject,
  isUrl,
  PROJECT_FILE,
  type Settings,
  settingsOfBranch,
  settingsOfOperator,
} from './settings.js';
import { type BaseBranch, baseBranchOf, lineageOf, type Tree, treeOf } from './tree.js';

export const baseBranchField = z
  .string()
  .min(1)
  .max(255)
  .optional()
  .describe(`The branch whose ${PROJECT_FILE} applies. By default, or if this is not a branch: the main branch`);

/** The commands that deploy a project to somewhere else than the agent's own server. */
export interface Deployment {
  readonly deploy: Command;
  readonly health: Command | URL;
  readonly rollback: Command | undefined;
  /** Empty if it is unknown. */
  readonly url: string;
  /** The names of the agent's variables that these commands receive. */
  readonly env: readonly string[];
  readonly healthMs: number;
}

export interface Project {
  readonly tree: Tree;
  readonly branch: BaseBranch | undefined;
  readonly settings: Settings;
  /** Undefined: install as is usual for the project's kind. False: install nothing. */
  readonly install: Command | false | undefined;
  readonly test: Command | undefined;
  readonly build: Command | undefined;
  readonly directory: string | undefined;
  /** For each command. */
  readonly timeoutMs: number;
}

export type ProjectContext = Pick<ReferenceContext, 'signal' | 'client'>;

/** Each field is taken from the operator, the base branch or the defaults, in that order. Throws `PROJECT_INVALID`. */
export async function projectOf(
  { source, commit }: Target,
  { baseBranch, environment }: { readonly baseBranch?: string | undefined; readonly environment?: string | undefined },
  { signal, client }: ProjectContext,
): Promise<Project> {
  const lineage = await lineageOf(source.path, signal);
  const tree = await treeOf(source.path, commit, signal);
  const branch = await baseBranchOf(source, lineage, baseBranch, signal);
  if (branch === undefined && tree.files.has(PROJECT_FILE))
    throw invalidProject(
      PROJECT_FILE,
      "there is no main or master branch to read it from, and the input's `base` names no branch",
    );
  const layers = [
    branch === undefined ? {} : await settingsOfBranch(branch),
    await settingsOfOperator(client.instance.config.MUSTER_PROJECTS, lineage),
  ];
  const names = [...new Set(layers.flatMap(({ environments = {} }) => Object.keys(environments)))];
  if (environment !== undefined && names.length > 0 && !names.includes(environment))
    throw invalidProject(`The environment ${quoted(environment)}`, `the project has only ${names.join(', ')}`);
  const settings: Settings = Object.assign(
    {},
    ...layers.flatMap((layer) => [layer, environment === undefined ? {} : layer.environments?.[environment]]),
  );
  const defaults = await defaultsOf(tree);
  const step = (name: 'test' | 'build') => {
    const configured = settings[name];
    return configured === undefined ? defaults[name] : configured === false ? undefined : shell(configured);
  };
  return {
    tree,
    branch,
    settings,
    install: typeof settings.install === 'string' ? shell(settings.install) : settings.install,
    test: step('test'),
    build: step('build'),
    directory: settings.directory,
    timeoutMs: (settings.timeout_seconds ?? 600) * 1000,
  };
}

/** Undefined if the agent serves the project's files itself. Throws `PROJECT_INVALID` if a command is lacking. */
export function deploymentOf({ settings }: Project): Deployment | undefined {
  const { deploy, health, rollback, url, env = [], environments, health_seconds = 60 } = settings;
  const incomplete = (problem: string) =>
    invalidProject(`The configuration (MUSTER_PROJECTS, ${PROJECT_FILE})`, problem);
  if (deploy === undefined) {
    if (environments !== undefined) throw incomplete('it has no `deploy` command, unless `environment` selects one');
    if ((health ?? rollback ?? url) !== undefined) throw incomplete('`health`, `rollback` and `url` require `deploy`');
    return undefined;
  }
  if (health === undefined) throw incomplete('`deploy` requires `health`, a command or URL that verifies the release');
  return {
    deploy: shell(deploy),
    health: isUrl(health) ? new URL(health) : shell(health),
    rollback: rollback === undefined ? undefined : shell(rollback),
    url: url ?? (isUrl(health) ? new URL('/', health).href : ''),
    env,
    healthMs: health_seconds * 1000,
  };
}

/** `-e`: a command of several lines fails with its first failing line. */
const shell = (text: string): Command => ({ argv: ['sh', '-ec', text], text: text.trim() });
