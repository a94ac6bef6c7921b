// The URLs that a durable model accepts. The SDK downloads any other file before each call, also in a replay.
import type { Model } from './protocol.js';

type Urls = Record<string, RegExp[]>;

/** Those that every model accepts, since the SDK does not know which of them will be asked. */
export async function commonUrls(models: readonly Model[]): Promise<Urls> {
  const all = await Promise.all(models.map(({ supportedUrls }) => supportedUrls));
  const types = new Set(all.flatMap((urls) => Object.keys(urls)));
  const accepts = (urls: Urls, type: string, url: string): boolean =>
    Object.entries(urls).some(
      ([each, patterns]) => covers(each, type) && patterns.some((pattern) => pattern.test(url)),
    );
  // A regular expression cannot combine others that have different flags. The SDK calls only test().
  const pattern = (type: string): RegExp =>
    Object.assign(/(?:)/, { test: (url: string) => all.every((urls) => accepts(urls, type, url)) });
  return Object.fromEntries([...types].map((type) => [type, [pattern(type)]]));
}

/** Media types such as 'image/png', 'image/*' and '*'. */
function covers(wide: string, narrow: string): boolean {
  const [prefix, type] = [wide.toLowerCase().replace(/\*(\/\*)?$/, ''), narrow.toLowerCase()];
  return wide.endsWith('*') ? type.startsWith(prefix) : type === prefix;
}
