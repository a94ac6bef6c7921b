// A client for the RabbitMQ management API, used to read and write users and permissions.
import { passwordFileOf, readPassword } from '../../../base/net/password-file.js';
import { keepAlive } from '../../../base/process/keep-alive.js';
import { ManagementFailed } from '../../../core/access/errors.js';

const TIMEOUT_MS = 15_000;

export interface Management {
  get(path: string): Promise<unknown>;
  put(path: string, body: unknown): Promise<void>;
  delete(path: string): Promise<void>;
}

/** The virtual host of the first address: the text after the slash, or the default one. */
export function vhostOf(urls: string | undefined): string {
  const first = urls?.split(',')[0] ?? '';
  const path = URL.canParse(first) ? new URL(first).pathname : '';
  return path.length > 1 ? decodeURIComponent(path.slice(1)) : '/';
}

/** `url`: http(s)://user:password@host:port. Rejects with MANAGEMENT_FAILED, whose message omits the credentials. */
export function openManagement(url: string, timeoutMs = TIMEOUT_MS): Management {
  const { username, password, protocol, host, pathname } = new URL(url);
  const base = `${protocol}//${host}${pathname.replace(/\/$/, '')}/api`;
  const file = passwordFileOf(url);
  const login = (): string => {
    const secret = file === undefined ? decodeURIComponent(password) : readPassword(file);
    return Buffer.from(`${decodeURIComponent(username)}:${secret}`).toString('base64');
  };
  const send = async (method: string, path: string, body?: unknown): Promise<string | undefined> => {
    const failed = (why: string, cause?: unknown) =>
      ManagementFailed(`${protocol}//${host}`, `${method} ${path}`, why, { cause });
    let response: Response;
    let text: string;
    // If a proxy closes the connection, fetch() may wait only for its timeout, which does not keep the process alive.
    const allowExit = keepAlive();
    try {
      const content = body === undefined ? {} : { body: JSON.stringify(body) };
      response = await fetch(base + path, {
        method,
        headers: { authorization: `Basic ${login()}`, 'content-type': 'application/json' },
        redirect: 'error',
        signal: AbortSignal.timeout(timeoutMs),
        ...content,
      });
      // The timeout and a broken connection can also interrupt the body.
      text = await response.text();
    } catch (error) {
      const cause = (error as Error).cause;
      throw failed(cause instanceof Error ? cause.message : (error as Error).message, error);
    } finally {
      allowExit();
    }
    if (response.ok) return text;
    if (response.status === 404 && method !== 'PUT') return undefined;
    throw failed(`it responded with status ${response.status} ${text.slice(0, 200)}`);
  };
  return {
    async get(path) {
      const text = await send('GET', path);
      return text === undefined ? undefined : JSON.parse(text);
    },
    async put(path, body) {
      await send('PUT', path, body);
    },
    async delete(path) {
      await send('DELETE', path);
    },
  };
}
