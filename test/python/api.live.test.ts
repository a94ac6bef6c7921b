// The Python API of each release still exists: names, base classes, parameters and defaults. Additions pass.
import { changesSinceReleases, lost } from '../contracts/recordings.js';
import { runPython } from './support.js';

/** What describe_api.py prints. A parameter is listed under each way of passing it: its name and its position. */
type Api = Record<string, { readonly parameters?: Record<string, { default?: string; position?: number }> }>;

function newlyRequired(before: Api, now: Api): string[] {
  return Object.entries(before).flatMap(([name, { parameters }]) => {
    if (parameters === undefined) return [];
    return Object.entries(now[name]?.parameters ?? {})
      .filter(([parameter, facts]) => !parameter.startsWith('*') && facts.default === undefined)
      .filter(([parameter, { position }]) => !(parameter in parameters || `argument ${position}` in parameters))
      .map(([parameter]) => `${name} needs ${parameter}`);
  });
}

it.each([
  ['python', []],
  ['python-subpackages', ['langgraph', 'pydantic_ai', 'testing']],
])('the recorded names, signatures and defaults remain: %s', async (kind, subpackages) => {
  const now = JSON.parse(await runPython(['describe_api.py', ...subpackages])) as Api;
  const changes = (before: Api) => [...lost(before, now), ...newlyRequired(before, now)];
  expect(changesSinceReleases(kind, now, changes)).toEqual([]);
});
