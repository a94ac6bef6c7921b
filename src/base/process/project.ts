// The level of defaults of a project: `"muster": { "defaults": "0.3" }` in its package.json.
//
// Invariant: a process has the level that its code sets, or else its environment, or else its project, or else 0.2.
// Only that field marks a project, so a package.json without it has no effect, even if it is damaged. Muster's own
// package.json must never have the field, because existing installations run in its checkout and in its image.
// Python follows the same rules in _project.py.
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join, resolve, sep } from 'node:path';
import { type DefaultsLevel, defaultsLevel } from '../defaults.js';
import { InvalidConfig } from '../errors/errors.js';
import { errorMessage } from '../errors/record.js';
import { markedEncoding } from '../files/read-text.js';

export interface ProjectLevel {
  readonly level: DefaultsLevel;
  /** The package.json that sets it. */
  readonly file: string;
}

const DEPENDENCY_FOLDERS = ['node_modules', 'site-packages'];
const MENTIONS_LEVEL = /"muster"\s*:\s*\{[^}]*"defaults"/;

let loadedProgram: string | undefined;

/** For a process of the command line that runs a user's file, which then counts as its main program. */
export function setProgram(file: string): void {
  loadedProgram = file;
}

/**
 * The level of this process's project: that of the working directory, unless it has none, or the main program belongs to
 * a package inside it. A program elsewhere may be a tool.
 */
export function levelOfOwnProject(): ProjectLevel | undefined {
  const program = loadedProgram ?? process.argv[1];
  const ofDirectory = findProjectLevel(process.cwd());
  const ofProgram = program === undefined ? undefined : findProjectLevel(folderOf(program));
  if (ofDirectory === undefined) return ofProgram;
  return ofProgram?.file.startsWith(join(dirname(ofDirectory.file), sep)) ? ofProgram : ofDirectory;
}

/** Follows symbolic links. Node also runs a program whose name lacks its extension. */
function folderOf(program: string): string {
  return dirname(existsSync(program) ? realpathSync(program) : resolve(program));
}

/** Searches the directory and its parents, except installed dependencies. Throws INVALID_CONFIG. */
export function findProjectLevel(directory: string): ProjectLevel | undefined {
  for (let at = resolve(directory); ; at = dirname(at)) {
    const file = join(at, 'package.json');
    const isDependency = at.split(sep).some((name) => DEPENDENCY_FOLDERS.includes(name));
    const level = isDependency ? undefined : readLevel(file);
    if (level !== undefined) return { level, file };
    if (at === dirname(at)) return undefined;
  }
}

function readLevel(file: string): DefaultsLevel | undefined {
  const value = readManifest(file)?.muster?.defaults;
  // An object under this name is an application's own configuration.
  if (value === undefined || typeof value === 'object') return undefined;
  const { data: level } = defaultsLevel.safeParse(value);
  if (level !== undefined) return level;
  throw InvalidConfig(
    `muster.defaults in ${file} is ${JSON.stringify(value)}, which is not a level; set it to the string "0.2" or "0.3"`,
  );
}

type Manifest = { readonly muster?: { readonly defaults?: unknown } | null } | null;

/** As tolerant as npm, which accepts duplicate names and bytes that are not UTF-8. */
function readManifest(file: string): Manifest {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch {
    // Most folders have no such file, and a parent folder may belong to another user.
    return null;
  }
  const text = new TextDecoder(markedEncoding(bytes)).decode(bytes);
  try {
    return JSON.parse(text);
  } catch (error) {
    if (!MENTIONS_LEVEL.test(text)) return null;
    throw InvalidConfig(`${file} sets muster.defaults, but is not valid JSON (${errorMessage(error)}); correct it`);
  }
}
