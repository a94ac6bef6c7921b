// `muster init`: creates a project from a template. It writes either all files or none.

import { existsSync, lstatSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { MusterError } from '../../../../base/errors/muster-error.js';
import { errorMessage } from '../../../../base/errors/record.js';
import { singleQuoted } from '../../../../base/shell-quote.js';
import { paint, pairs } from '../../output/output.js';
import type { Action } from '../../program/command.js';
import { INSTALLATION, packInstallation, shippedFiles } from './installation.js';

/** The contents of files, by their paths in the project. */
type Files = Map<string, Buffer | string>;

const MAX_LISTED = 5;

const notCreated = (status: number, why: string, next: string, cause?: unknown): MusterError =>
  new MusterError(
    'PROJECT_NOT_CREATED',
    { status, retryable: false },
    `The project was not created: ${why}. Next: ${next}.`,
    cause === undefined ? {} : { cause },
  );

export const init: Action = async (output, [template = 'chat', given]) => {
  const directory = resolve(given || `muster-${template}`);
  const name = packageName(basename(directory));
  const files = await filesOf(template, name);
  writeAll(directory, files);
  const path = relative('.', directory);
  const next = `${path === '' ? '' : `cd ${shellWord(path)} && `}npm install && npm run dev`;
  output.result({ template, name, directory, files: [...files.keys()].sort(), next }, () => [
    `${paint.green('Created')} a ${template} project in ${directory}`,
    '',
    ...pairs([
      ['README.md', 'how to test it, run it on real servers, and deploy it'],
      ['vendor/', "the Muster that it depends on; commit it, since 'muster' on npm and PyPI is another project"],
    ]),
    '',
    `Next: ${paint.bold(next)}`,
  ]);
};

async function filesOf(template: string, name: string): Promise<Files> {
  if (!existsSync(join(INSTALLATION, 'templates', template)))
    throw notCreated(422, `${INSTALLATION} has no templates`, 'use the npm package or a checkout, not the image');
  const shipped = shippedFiles();
  const files: Files = new Map();
  const copy = (folder: string, to: string): void => {
    for (const path of shipped.filter((one) => one.startsWith(folder))) {
      // npm leaves a .gitignore out of a package.
      const target = to + path.slice(folder.length).replace(/^gitignore$/, '.gitignore');
      files.set(target, readFileSync(join(INSTALLATION, path)));
    }
  };
  copy('templates/shared/', '');
  copy(`templates/${template}/`, '');
  if (template === 'python') copy('clients/python/', 'vendor/muster-python/');
  files.set('vendor/muster.tgz', await packInstallation(shipped));
  files.set('package.json', `${JSON.stringify({ ...JSON.parse(String(files.get('package.json'))), name }, null, 2)}\n`);
  return files;
}

function writeAll(directory: string, files: Files): void {
  const created: string[] = [];
  try {
    const taken = [...files.keys()].filter((path) => lstatSync(join(directory, path), { throwIfNoEntry: false }));
    if (taken.length > 0) {
      const more = taken.length > MAX_LISTED ? ` and ${taken.length - MAX_LISTED} more of its files` : '';
      const why = `${directory} already has ${taken.slice(0, MAX_LISTED).join(', ')}${more}`;
      throw notCreated(409, why, 'name a new directory');
    }
    for (const [path, content] of files) {
      const file = join(directory, path);
      const firstNewFolder = mkdirSync(dirname(file), { recursive: true });
      if (firstNewFolder !== undefined) created.push(firstNewFolder);
      writeFileSync(file, content, { flag: 'wx' });
      created.push(file);
    }
  } catch (error) {
    for (const path of created) rmSync(path, { recursive: true, force: true });
    if (error instanceof MusterError) throw error;
    throw notCreated(422, errorMessage(error), 'name a directory that you can write to', error);
  }
}

/** A name that npm accepts, other than that of the dependency. */
function packageName(folder: string): string {
  const unaccented = folder.normalize('NFKD').replace(/\p{M}/gu, '');
  const words = unaccented.toLowerCase().match(/[a-z0-9]+/g) ?? [];
  const name = words.join('-').slice(0, 214);
  return name === '' || name === 'muster' ? 'muster-project' : name;
}

function shellWord(path: string): string {
  const word = path.startsWith('-') ? `./${path}` : path;
  return /^[\w./-]+$/.test(word) ? word : singleQuoted(word);
}
