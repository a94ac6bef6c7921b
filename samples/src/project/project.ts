// Resolves the commands of a project. Invariant: a configured command comes from the operator or from the tip of the
// base branch, and never from the commit on which it runs.

import { createHash } from 'node:crypto';
import { quoted, settingsOf } from 'muster/repositories';
import { z } from 'zod';
import type { ReferenceContext, Target } from '../context.js';
import { type Command, defaultsOf } from './defaults.js';
import type { Configuration } from './deployment.js';
import {
  invalidProject,
  PROJECT_FILE,
  repositoryIdentity,
  type Settings,
  settingsOfBranch,
  settingsOfOperator,
  shellCommand,
} from './settings.js';
import { type BaseBranch, baseBranchOf, lineageOf, type Tree, treeOf } from './tree.js';

export const baseBranchField = z
  .string()
  .min(1)
  .max(255)
  .optional()
  .describe(`The branch whose ${PROJECT_FILE} applies. By default, or if this is not a branch: the main branch`);

export interface Project {
  readonly tree: Tree;
  readonly branch: BaseBranch | undefined;
  readonly settings: Pick<Settings, 'install' | 'test' | 'build'>;
  /** For `deploymentOf`. */
  readonly configuration: Configuration;
  /** Undefined: install as is usual for the project's kind. False: install nothing. */
  readonly install: Command | false | undefined;
  readonly test: Command | undefined;
  readonly build: Command | undefined;
  readonly directory: string | undefined;
  /** For each command. */
  readonly timeoutMs: number;
}

/** Changes with the settings that decide which files a commit yields. */
export const buildDigest = ({ settings, directory }: Project): string =>
  createHash('sha256')
    .update(JSON.stringify([settings.install, settings.build, directory]))
    .digest('hex');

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
  const repository = branch === undefined ? {} : await settingsOfBranch(branch);
  const operator = await settingsOfOperator(settingsOf(client).MUSTER_PROJECTS, lineage);
  const names = Object.keys({ ...repository.environments, ...operator.environments });
  if (environment !== undefined && names.length > 0 && !names.includes(environment))
    throw invalidProject(`The environment ${quoted(environment)}`, `the project has only ${names.join(', ')}`);
  const settings: Settings = { ...repository, ...operator };
  if (environment !== undefined && names.length === 0 && settings.deploy !== undefined)
    throw invalidProject(
      `The environment ${quoted(environment)}`,
      "the project's `deploy` command may belong to another one. List it under `environments`, as `{}` if that command serves it",
    );
  const defaults = await defaultsOf(tree);
  const step = (name: 'test' | 'build') => {
    const configured = settings[name];
    return configured === undefined ? defaults[name] : configured === false ? undefined : shellCommand(configured);
  };
  return {
    tree,
    branch,
    settings,
    configuration: {
      operator,
      repository,
      environment,
      project: await repositoryIdentity(lineage),
      branch: branch?.name,
    },
    install: typeof settings.install === 'string' ? shellCommand(settings.install) : settings.install,
    test: step('test'),
    build: step('build'),
    directory: settings.directory,
    timeoutMs: (settings.timeout_seconds ?? 600) * 1000,
  };
}
