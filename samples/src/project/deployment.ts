// Selects the commands that deploy a project to one environment. Invariant: all of them come from one file, and an
// environment never receives a command that was written for another.

import { quoted } from 'muster/repositories';
import { z } from 'zod';
import type { Command } from './defaults.js';
import { invalidProject, isUrl, PROJECT_FILE, type Settings, shellCommand, type TargetSettings } from './settings.js';

/** The commands that deploy a project to somewhere else than the agent's own server. */
export interface Deployment {
  readonly deploy: Command;
  /** A string is a URL. */
  readonly health: Command | string;
  readonly rollback: Command | undefined;
  /** Empty if it is unknown. */
  readonly url: string;
  /** The names of the agent's variables that these commands receive. */
  readonly env: readonly string[];
  readonly healthMs: number;
  /** Identifies the repository. */
  readonly project: string;
  /** The file that has `deploy`. */
  readonly file: string;
  /** Whether `deploy` has one target: the project lists no environments, and the command mentions none. */
  readonly hasOneTarget: boolean;
}

export interface Configuration {
  readonly operator: Settings;
  readonly repository: Settings;
  readonly environment: string | undefined;
  /** Identifies the repository. */
  readonly project: string;
  /** The branch from which `repository` was read. */
  readonly branch: string | undefined;
}

export const commandTexts = z.object({ deploy: z.string(), health: z.string(), rollback: z.string().nullable() });
export type CommandTexts = z.infer<typeof commandTexts>;

/** What an approver is shown. Null if the agent serves the project's files itself. */
export function textsOf(deployment: Deployment | undefined): CommandTexts | null {
  if (deployment === undefined) return null;
  const { deploy, health, rollback } = deployment;
  return {
    deploy: deploy.text,
    health: typeof health === 'string' ? health : health.text,
    rollback: rollback?.text ?? null,
  };
}

const FIELDS = ['deploy', 'health', 'rollback', 'url'] as const;
const isEmpty = (target: TargetSettings = {}): boolean => FIELDS.every((field) => target[field] === undefined);
/** A general command serves several environments if it is told which one is meant. */
const isShared = (command: string | undefined): boolean => /\$\{?DEPLOY_(?:ENVIRONMENT|SITE)\b/.test(command ?? '');

/** Undefined if the agent serves the project's files itself. Throws `PROJECT_INVALID`. */
export function deploymentOf({ configuration }: { readonly configuration: Configuration }): Deployment | undefined {
  const { operator, repository, environment, project, branch } = configuration;
  const ownOf = ({ environments }: Settings) => (environment === undefined ? undefined : environments?.[environment]);
  const isOperators = !isEmpty(operator) || !isEmpty(ownOf(operator));
  const [file, other] = isOperators ? [operator, repository] : [repository, operator];
  const invalid = (problem: string) =>
    invalidProject(
      `${isOperators ? 'MUSTER_PROJECTS' : PROJECT_FILE}${environment === undefined ? '' : `, for the environment ${quoted(environment)},`}`,
      problem,
    );
  const own = ownOf(file) ?? {};
  let general: TargetSettings = file;
  if (own.deploy !== undefined)
    general = Object.fromEntries(FIELDS.flatMap((field) => (isShared(file[field]) ? [[field, file[field]]] : [])));
  else if (file.deploy !== undefined && !isShared(file.deploy)) {
    if (isEmpty(own) && !isEmpty(ownOf(other)))
      throw invalid(
        `its general \`deploy\` would replace what ${PROJECT_FILE} sets for this environment. Define the environment in MUSTER_PROJECTS`,
      );
    if (!isEmpty(own) && !hasOneDeploy(file, other))
      throw invalid(
        'the environment has no `deploy`, and the general one may belong to another target. Give it its own, or pass $DEPLOY_ENVIRONMENT to the general one',
      );
  }
  const { deploy, health, rollback, url } = { ...general, ...own };
  if (deploy === undefined) {
    if ((health ?? rollback ?? url) !== undefined)
      throw invalid('`health`, `rollback` and `url` require `deploy` in the same file');
    if ((file.environments ?? other.environments) === undefined) return undefined;
    const names = Object.keys({ ...file.environments, ...other.environments }).join(', ');
    throw invalid(
      environment === undefined
        ? `it has no \`deploy\` command, unless the input \`environment\` selects one of ${names}`
        : 'it has no `deploy` command. If the agent is to serve the files, remove `environments`',
    );
  }
  if (health === undefined)
    throw invalid('`deploy` requires `health` beside it, a command or URL that verifies the release');
  const isOperatorsDeploy = isOperators && (own.deploy ?? file.deploy) !== undefined;
  return {
    deploy: shellCommand(deploy),
    health: isUrl(health) ? new URL(health).href : shellCommand(health),
    rollback: rollback === undefined ? undefined : shellCommand(rollback),
    url: url ?? (isUrl(health) ? new URL('/', health).href : ''),
    env: operator.env ?? [],
    healthMs: (operator.health_seconds ?? repository.health_seconds ?? 60) * 1000,
    project,
    file: isOperatorsDeploy ? 'MUSTER_PROJECTS' : `${PROJECT_FILE} on the branch ${branch}`,
    hasOneTarget: Object.keys({ ...file.environments, ...other.environments }).length === 0 && !isShared(deploy),
  };
}

/** Whether the file has several environments, for which the general `deploy` is the only one. */
function hasOneDeploy({ environments = {} }: Settings, other: Settings): boolean {
  const all = [...Object.values(environments), ...Object.values(other.environments ?? {})];
  return Object.keys(environments).length > 1 && all.every(({ deploy }) => deploy === undefined);
}

/** The text of every deployment command in either file that may apply to the environment. */
export function configuredCommands({ operator, repository, environment }: Configuration): string[] {
  return [operator, repository]
    .flatMap((file) => [file, (environment !== undefined && file.environments?.[environment]) || {}])
    .flatMap(({ deploy, health, rollback }: TargetSettings) => [deploy ?? '', health ?? '', rollback ?? '']);
}
