// Lists how a change alters what its own checks and deployment run, so that no rule approves that unseen.
import { posix } from 'node:path';
import { mergeBase, type SourceRepository } from 'muster/repositories';
import { fileList } from '../source-files.js';
import { defaultsOf, PYTEST_CONFIGS, pythonTestFile } from './defaults.js';
import { configuredCommands } from './deployment.js';
import type { Project } from './project.js';
import { PROJECT_FILE } from './settings.js';
import { type Tree, treeOf } from './tree.js';

const testSource =
  /(?:^|\/)(?:tests?|__tests__|spec)\/.*\.[cm]?[jt]sx?$|(?:^|[/._-])(?:test|spec)(?:-[^/]*)?\.[cm]?[jt]sx?$/;
/** Files that select tests, or that change how a package manager runs scripts. */
const runnerConfig =
  /(?:^|\/)(?:conftest\.py|(?:jest|vitest|playwright)\.config\.\w+|\.mocharc\.\w+)$|^(?:\.npmrc|\.yarnrc(?:\.yml)?|\.pnpmfile\.cjs|manage\.py)$/;

const EDITS_COMMANDS = `The change edits ${PROJECT_FILE}, which sets the commands.`;
/** The fields of a JSON file that hold shell commands. */
const SCRIPT_FIELD = /^(?:scripts|hooks|husky|simple-git-hooks|lint-staged|exec)$|commands?$/i;

/** One sentence for each of `files` in which the change alters commands. No checker reads those. */
export async function editedCommands(before: Tree, head: Tree, files: readonly string[]): Promise<string[]> {
  const found = files.includes(PROJECT_FILE) ? [EDITS_COMMANDS] : [];
  for (const file of files) if (file.endsWith('.json')) found.push(...(await scriptChanges(file, before, head)));
  return found.slice(0, 10);
}

/** A file that is missing, or is not a JSON object, defines no scripts. */
function manifestIn(text: string): Record<string, unknown> {
  try {
    return text.startsWith('{') ? JSON.parse(text) : {};
  } catch {
    return {};
  }
}

async function scriptChanges(file: string, before: Tree, head: Tree): Promise<string[]> {
  const scriptsOf = async (tree: Tree): Promise<Map<string, string>> => {
    const fields = Object.entries(manifestIn((await tree.read(file))?.replace(/^\ufeff/, '').trim() ?? ''));
    const scripts = fields
      .filter(([name]) => SCRIPT_FIELD.test(name) || (name === 'tasks' && /(?:^|\/)deno\.json$/.test(file)))
      .flatMap(([name, value]) => (name === 'scripts' ? Object.entries(value ?? {}) : [[name, value] as const]));
    return new Map(scripts.map(([name, value]) => [name, JSON.stringify(value)]));
  };
  const [old, now] = [await scriptsOf(before), await scriptsOf(head)];
  const names = [...new Set([...old.keys(), ...now.keys()])].filter((name) => old.get(name) !== now.get(name));
  return names.length === 0 ? [] : [`The change alters scripts of ${file}: ${fileList(names)}.`];
}

/** One sentence for each difference. `base` is the commit with which the review compares. */
export async function commandChanges(
  source: SourceRepository,
  project: Project,
  base: string,
  signal: AbortSignal,
): Promise<string[]> {
  const { tree: head, branch } = project;
  const fork = branch === undefined ? null : await mergeBase(source, branch.tip.commit, head.commit, signal);
  const starts = new Set([(await mergeBase(source, base, head.commit, signal)) ?? base, fork ?? head.commit]);
  starts.delete(head.commit);
  const found: string[] = [];
  for (const start of starts) {
    const before = await treeOf(source.path, start, signal);
    if (differs(before, head, PROJECT_FILE)) found.push(EDITS_COMMANDS);
    const deleted = [...before.files.keys()].filter(
      (file) => !head.files.has(file) && (testSource.test(file) || pythonTestFile.test(file)),
    );
    if (deleted.length > 0) found.push(`The change removes tests: ${fileList(deleted)}.`);
    found.push(...(await differences(before, project)));
  }
  // An author can start from an old commit, and so bring back its commands without editing them.
  if (found.length === 0 && branch !== undefined && fork !== head.commit && !starts.has(branch.tip.commit))
    found.push(...(await differences(branch.tip, project)).map((text) => `${text} It is behind ${branch.name}.`));
  return [...new Set(found)];
}

async function differences(before: Tree, { tree: head, settings, configuration }: Project): Promise<string[]> {
  const [was, is] = [await defaultsOf(before), await defaultsOf(head)];
  const found = (['install', 'test', 'build'] as const).flatMap((step) => {
    const [old, now] = [was[step]?.text, is[step]?.text];
    if (settings[step] !== undefined || old === now) return [];
    if (now === undefined) return [`The change removes the ${step} command, ${old}.`];
    return [`The change makes ${now} the ${step} command.`];
  });
  // Any script counts, because scripts call each other.
  found.push(...(await scriptChanges('package.json', before, head)));

  const { install, test, build } = settings;
  const words = [install, test, build, ...configuredCommands(configuration)].join(' ').split(/[\s'"`;&|<>()=]+/);
  const named = new Set(words.map((word) => posix.normalize(word)));
  // A command may also name a page that it copies. That is content, which the review reads.
  const isProgram = (file: string) => named.has(file) && !/\.(?:html?|css|md|txt)$/.test(file);
  const files = [...new Set([...before.files.keys(), ...head.files.keys()])].filter(
    (file) => differs(before, head, file) && (isProgram(file) || runnerConfig.test(file) || file === 'Makefile'),
  );
  for (const file of [...PYTEST_CONFIGS, 'package.json'].filter((each) => differs(before, head, each)))
    if (runnerPart(file, await before.read(file)) !== runnerPart(file, await head.read(file))) files.push(file);
  if (files.length > 0) found.push(`The change alters what the commands run: ${fileList(files)}.`);
  return found;
}

const differs = (one: Tree, two: Tree, file: string): boolean => one.files.get(file) !== two.files.get(file);

/** The part of a shared configuration file that configures a test runner. */
function runnerPart(file: string, text = ''): string {
  if (file !== 'package.json')
    return text
      .split(/^(?=\[)/m)
      .filter((section) => /pytest[\].]/.test(section))
      .join('')
      .trim();
  try {
    const { jest, mocha, ava } = JSON.parse(text.replace(/^\ufeff/, '') || '{}');
    return JSON.stringify([jest, mocha, ava]);
  } catch {
    return text;
  }
}
