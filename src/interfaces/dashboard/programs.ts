// The commands and code that are equivalent to a submission in the dashboard. Pure functions.

import type { RootFields } from '../../core/tasks/contract.js';
import { rootArgument, rootFlags, type TaskFields } from './root-fields.js';

export interface Api {
  readonly origin: string;
  readonly needsKey: boolean;
}

/** The example refers to the key by a variable, so that it can be shared. */
const curl = ({ origin, needsKey }: Api): string =>
  `curl ${needsKey ? '-H "authorization: Bearer $KEY" ' : ''}${origin}`;

/** The equivalent submission with the CLI, curl and the SDK. */
export function programs(
  api: Api,
  capability: string,
  input: unknown,
  root: TaskFields = {},
): Readonly<Record<string, string>> {
  const json = JSON.stringify(input);
  const body = JSON.stringify({ capability, parameters: input, ...root });
  return {
    'In a terminal': `muster submit ${capability} --input ${quoted(json)}${rootFlags(root, quoted)} --wait`,
    'With curl': `${curl(api)}/api/v1/tasks -H 'content-type: application/json' -d ${quoted(body)}`,
    'In TypeScript': `const task = await client.submit(${JSON.stringify(capability)}, ${json}${rootArgument(root)});\nconst result = await client.result(task);`,
  };
}

/** The equivalent for a built-in pattern. */
export const patternPrograms = (
  api: Api,
  pattern: string,
  input: unknown,
  root: RootFields = {},
): Readonly<Record<string, string>> => ({
  'In a terminal': `muster pattern run ${pattern} ${quoted(JSON.stringify(input))}${rootFlags(root, quoted)} --wait`,
  'With curl': `${curl(api)}/api/v1/patterns/runs -H 'content-type: application/json' -d ${quoted(JSON.stringify({ pattern, input, ...root }))}`,
});

/** The equivalent for a run, as entered. */
export const runPrograms = (api: Api, text: string): Readonly<Record<string, string>> => ({
  'In a terminal': `muster run - --wait <<'END'\n${text}\nEND`,
  'With curl': `${curl(api)}/api/v1/runs -H 'content-type: application/json' -d ${quoted(text)}`,
  'In TypeScript': `const run = await client.run(${text});\nconst { status } = await client.runOutcome(run.id);`,
});

/** For a POSIX shell. */
export const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;
