// The environment of a coding agent's program, and the secrets in it.
import { isSecretName, REDACTED } from '../../base/telemetry/redact.js';
import { cleanEnvironment } from '../repositories/command.js';
import { ReferenceFailure } from '../repositories/errors.js';
import type { ProgramOptions } from './options.js';

/** A shorter value is a placeholder, and could occur anywhere by chance. */
const MIN_SECRET = 12;

export class Environment {
  readonly #given: Readonly<Record<string, string>>;
  readonly #secrets: readonly (readonly [name: string, value: string])[];

  /** Throws `CODER_MISCONFIGURED` if a variable to inherit is not set. */
  constructor({ env, inheritEnv, mcpServers }: ProgramOptions) {
    this.#given = { ...Object.fromEntries(inheritEnv.map((name) => [name, inherited(name)])), ...env };
    const ofServers = Object.values(mcpServers).map((server) => ('url' in server ? server.headers : server.env));
    this.#secrets = [this.#given, ...ofServers]
      .flatMap((each) => Object.entries(each))
      .filter(([name, value]) => isSecretName(name) && value.length >= MIN_SECRET && !value.startsWith('/'));
  }

  variables(home: string): Record<string, string> {
    // The git settings of the agent's user may name credential helpers.
    const basics = Object.entries(cleanEnvironment()).filter(([name]) => !name.startsWith('GIT_'));
    return { ...Object.fromEntries(basics), HOME: home, ...this.#given };
  }

  /** The name of the first variable whose secret passes the test. Of several lines, the longest stands for the value. */
  async findSecret(test: (line: string) => Promise<boolean>): Promise<string | undefined> {
    for (const [name, value] of this.#secrets)
      if (await test(value.split('\n').reduce((a, b) => (b.length > a.length ? b : a)))) return name;
    return undefined;
  }

  /** A copy of a JSON value without the secrets. */
  hide<T>(value: T): T {
    if (this.#secrets.length === 0) return value;
    const hidden = (text: string): string =>
      this.#secrets.reduce((rest, [, each]) => rest.replaceAll(each, REDACTED), text);
    return JSON.parse(JSON.stringify(value, (_, each) => (typeof each === 'string' ? hidden(each) : each)));
  }
}

function inherited(name: string): string {
  const value = process.env[name];
  if (value !== undefined) return value;
  throw new ReferenceFailure('CODER_MISCONFIGURED', {
    why: `\`inheritEnv\` names ${name}, which is not set for this agent.`,
    effect: 'The coding agent was not started.',
    next: 'Set the variable, restart the agent and replay the task.',
  });
}
