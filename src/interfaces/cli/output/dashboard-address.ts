// The URL of the dashboard, which every API serves.
import { readFileSync } from 'node:fs';
import { localUrl } from '../../../app/telemetry/prometheus.js';
import { loadConfig } from '../../../base/process/config.js';

/** `api`: an API's address. `id`: a run or task to show. */
export function dashboardUrl(api: string, id?: string): string {
  const { protocol, hostname, port } = new URL(api);
  // A browser cannot open a wildcard address such as 0.0.0.0.
  const own = new URL(localUrl(hostname.replace(/^\[|\]$/g, ''), Number(port || (protocol === 'https:' ? 443 : 80))));
  own.protocol = protocol;
  return `${own.origin}/ui${id === undefined ? '' : `/runs/${id}`}`;
}

/** The address of this folder's API, or else the configured one. */
export function knownApi(): string {
  const { file, MUSTER_API_HOST: host, MUSTER_API_PORT: port, MUSTER_API_TLS_CERT: certificate } = loadConfig();
  const { api } = file === undefined ? {} : (JSON.parse(readFileSync(file, 'utf8')) as { readonly api?: unknown });
  if (typeof api === 'string' && URL.canParse(api)) return api;
  return localUrl(host, port).replace(/^http:/, certificate === undefined ? 'http:' : 'https:');
}
