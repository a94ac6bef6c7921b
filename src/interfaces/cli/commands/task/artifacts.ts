// `muster task artifacts`: lists the artifacts of a task, or saves one.
import { type FileHandle, open, rm } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { errorMessage } from '../../../../base/errors/record.js';
import { Artifacts } from '../../../../core/data/artifacts/client.js';
import type { Artifact } from '../../../../core/data/artifacts/contract.js';
import { Blobs } from '../../../../core/data/blobs/blobs.js';
import { readTaskId } from '../../input/option-values.js';
import { type Output, table } from '../../output/output.js';
import { type Action, text } from '../../program/command.js';
import { withStores } from '../../runtime/connections.js';

export const taskArtifacts: Action = async (output, [word, name], options) => {
  const id = readTaskId(word ?? '');
  const path = text(options, 'output');
  if (path !== undefined && name === undefined) throw InvalidInput('--output', 'it needs the name of an artifact');
  if (path === '-' && output.json) throw InvalidInput('--output -', 'it cannot be combined with --json');
  await withStores(async (stores) => {
    const artifacts = new Artifacts(stores.tasks, new Blobs(stores, stores.config));
    if (name === undefined) return list(output, id, await artifacts.list(id));
    const artifact = await artifacts.get(id, name);
    const chunks = await artifacts.read(artifact);
    if (path === '-') return pipeline(chunks, process.stdout, { end: false });
    const file = path ?? name;
    await save(chunks, file);
    output.result({ ...artifact, file }, () => `Saved ${file} (${artifact.size} bytes).`);
  });
};

function list(output: Output, id: string, artifacts: readonly Artifact[]): void {
  output.result({ artifacts }, () =>
    artifacts.length === 0
      ? `Task ${id} has no artifacts.`
      : table(
          ['NAME', 'BYTES', 'TYPE'],
          artifacts.map(({ name, size, type }) => [name, String(size), type]),
        ),
  );
}

/** Never overwrites a file, and leaves none behind if the download fails. */
async function save(chunks: AsyncIterable<Uint8Array>, path: string): Promise<void> {
  const file: FileHandle = await open(path, 'wx', 0o600).catch((error) => {
    const problem = error.code === 'EEXIST' ? 'it exists' : errorMessage(error);
    throw InvalidInput(`The file '${path}'`, `${problem}; choose another with --output`);
  });
  try {
    await pipeline(chunks, file.createWriteStream());
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
}
