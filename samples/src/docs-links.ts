// The targets of links in text that moves from a repository into generated documentation.
//
// Invariant: such a link is absolute, leads to an anchor of its own page, or is plain text. A link to a file of the
// commit leads to the repository's web host, if that has the commit. Nothing is copied, so a page can be moved alone.
import { posix } from 'node:path';
import { git, runGit, type SourceRepository } from 'muster/repositories';
import {
  decodedTarget,
  encodedPath,
  headingsOf,
  namedAnchorsOf,
  type Resolve,
  rewriteLinks,
} from './markdown-links.js';

const ABSOLUTE = /^(?:[a-z][a-z\d+.-]+:|\/\/)/i;
/** Groups: the host and the project. Credentials in the URL must not reach a page. */
const HOSTED = /^(?:(?:https?|ssh|git):\/\/)?(?:[^/]*@)?(github\.com|gitlab\.com)[:/]([\w./-]+?)(?:\.git)?\/?$/i;

/** Resolves the links of one file of the commit. It leaves the anchors of that file to withOwnAnchors(). */
export type LinksOf = (file: string) => Resolve;

/** `files`: those of the commit. */
export async function commitLinks(
  source: SourceRepository,
  commit: string,
  files: readonly string[],
  signal: AbortSignal,
): Promise<LinksOf> {
  const home = await webHome(source, commit, signal);
  const isFile = new Set(files);
  const isFolder = new Set(['.']);
  for (const file of files)
    for (let folder = posix.dirname(file); !isFolder.has(folder); folder = posix.dirname(folder)) isFolder.add(folder);
  return (file) => (target, isImage) => {
    if (ABSOLUTE.test(target)) return target;
    const [, written = '', query = '', anchor = ''] = /^([^?#]*)(\?[^#]*)?(#.*)?$/s.exec(target)!;
    const from = written.startsWith('/') ? '.' : posix.dirname(file);
    const path = written === '' ? file : posix.join(from, decodedTarget(written)).replace(/\/$/, '');
    if (path === file && anchor !== '' && !isImage) return anchor;
    const view = isFile.has(path) ? (isImage ? 'raw' : 'blob') : isFolder.has(path) && !isImage ? 'tree' : undefined;
    if (home === undefined || view === undefined) return undefined;
    const suffix = `${query}${anchor}`.replace(/["<>]/g, encodeURIComponent);
    return `${home}/${view}/${commit}${path === '.' ? '' : `/${encodedPath(path)}`}${suffix}`;
  };
}

/**
 * The last step for a page. `moved`: by the anchor of a heading in the source file, its position among the page's
 * headings. Without it, an anchor refers to the page itself.
 */
export function withOwnAnchors(page: string, moved?: ReadonlyMap<string, number>): string {
  const headings = headingsOf(page).map(({ anchor }) => anchor);
  const positions = moved ?? new Map(headings.map((anchor, i) => [anchor, i]));
  const named = new Set(namedAnchorsOf(page));
  return rewriteLinks(page, (target, isImage) => {
    if (ABSOLUTE.test(target)) return target;
    if (isImage || !target.startsWith('#')) return undefined;
    const name = decodedTarget(target.slice(1));
    const heading = headings[positions.get(name.toLowerCase()) ?? -1];
    return heading ? `#${heading}` : named.has(name) ? target : undefined;
  });
}

/** The URL that precedes `/blob/<commit>`. */
async function webHome({ path }: SourceRepository, commit: string, signal: AbortSignal): Promise<string | undefined> {
  const { stdout } = await runGit(path, ['config', '--get', 'remote.origin.url'], signal);
  const [, host, project] = HOSTED.exec(stdout.trim()) ?? [];
  if (host === undefined) return undefined;
  const refs = (await git(path, ['for-each-ref', '--format=%(refname)', '--contains', commit], signal)).split('\n');
  const isMirror = (await git(path, ['rev-parse', '--is-bare-repository'], signal)).trim() === 'true';
  // A commit without a ref was fetched by its id, as for a pull request. A mirror's only local branches are the agents'.
  const isPublished =
    (isMirror && refs[0] === '') ||
    refs.some((ref) => (isMirror ? /^refs\/(?!heads\/muster\/)/ : /^refs\/remotes\/origin\//).test(ref));
  return isPublished ? `https://${host}/${project}${/^gitlab/i.test(host) ? '/-' : ''}` : undefined;
}
