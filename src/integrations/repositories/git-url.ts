// Decides whether a repository URL may be cloned. Git receives only a URL that is rebuilt from the checked parts, so it
// cannot read a different host or path from it than this file did.
import { plaintextHosts } from '../../base/net/loopback.js';
import type { Config } from '../../base/process/config.js';
import { quoted, ReferenceFailure } from './errors.js';

export type GitRules = Pick<Config, 'MUSTER_GIT_HOSTS' | 'MUSTER_INSECURE'>;

const DEFAULT_PORTS: Readonly<Record<string, string>> = { https: '443', http: '80', ssh: '22' };
const HOST = '(?<host>[a-z\\d][a-z\\d.-]*|\\[[a-f\\d:]+\\])';
/** No escapes and no segment that starts with two dots, which a server could resolve to another owner. */
const SEGMENT = '\\.?[\\w~][\\w.~+-]*';
const PATH = `(?<path>${SEGMENT}(?:/${SEGMENT})*)/?`;
const URL_FORM = new RegExp(`^(?<scheme>https?://|ssh://git@)${HOST}(?::(?<port>[1-9]\\d{0,4}))?/${PATH}$`, 'i');
const SCP_FORM = new RegExp(`^git@${HOST}:${PATH}$`, 'i');

/** The normalized URL. Throws `UNSAFE_URL` or `HOST_NOT_ALLOWED`. */
export function allowedUrl(given: string, rules: GitRules): string {
  const parts = (URL_FORM.exec(given) ?? SCP_FORM.exec(given))?.groups;
  if (parts === undefined) throw unsafeUrl();
  const scheme = parts.scheme?.toLowerCase();
  const defaultPort = DEFAULT_PORTS[scheme?.split(':')[0] ?? 'ssh'];
  const host = parts.host!.toLowerCase();
  const port = parts.port ?? defaultPort;
  const authority = port === defaultPort ? host : `${host}:${port}`;
  // The short form is kept, because its path is relative to the home directory.
  const url = scheme === undefined ? `git@${host}:${parts.path}` : `${scheme}${authority}/${parts.path}`;
  if (!URL.canParse(`http://${authority}`)) throw unsafeUrl();

  const places = [authority, `${host}:${port}`].map((each) => `${withoutSuffix(`${each}/${parts.path}`)}/`);
  const isListed = rules.MUSTER_GIT_HOSTS.split(',').some((entry) => {
    const prefix = withoutSuffix(entry.trim().replace(/^[^/]+/, (name) => name.toLowerCase()));
    return places.some((place) => place.startsWith(`${prefix}/`));
  });
  if (!isListed) throw notListed(url, authority);
  if (scheme === 'http://' && rules.MUSTER_INSECURE !== 'allow' && plaintextHosts(url).length > 0) throw plaintext(url);
  return url;
}

const withoutSuffix = (place: string): string => place.replace(/(\/.+)\.git$/, '$1');

/** Does not repeat the URL, which may contain a password. */
function unsafeUrl(): ReferenceFailure {
  return new ReferenceFailure('UNSAFE_URL', {
    why: '`repo_url` is not of the form https://HOST/PATH, ssh://git@HOST/PATH or git@HOST:PATH.',
    effect: 'Nothing was cloned.',
    next: "Use the repository's clone URL, without credentials, escapes or a query. For a private repository, give the agent a git credential helper or an SSH key.",
  });
}

function notListed(url: string, authority: string): ReferenceFailure {
  return new ReferenceFailure('HOST_NOT_ALLOWED', {
    why: `MUSTER_GIT_HOSTS does not allow ${quoted(url)}.`,
    effect: 'Nothing was cloned.',
    next: `If you trust the repository, add ${authority} or ${authority}/OWNER to MUSTER_GIT_HOSTS, and restart the agents.`,
  });
}

function plaintext(url: string): ReferenceFailure {
  return new ReferenceFailure('UNSAFE_URL', {
    why: `${quoted(url)} would transfer code from another machine without TLS.`,
    effect: 'Nothing was cloned.',
    next: 'Use https://, or set MUSTER_INSECURE=allow on an isolated network.',
  });
}
