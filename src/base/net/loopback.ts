// Recognizes loopback addresses, and finds connections to other machines that lack TLS.

export function isLoopback(host: string): boolean {
  const bare = host.replace(/^\[|\]$/g, '').toLowerCase();
  return bare === 'localhost' || bare === '::1' || /^127(\.\d{1,3}){3}$/.test(bare);
}

/** Schemes without TLS. */
const PLAIN = ['amqp:', 'redis:', 'http:'];

/**
 * The remote hosts that `url` connects to without TLS. `url` is AMQP_URL (one or several brokers), REDIS_URL or an HTTP
 * URL.
 */
export function plaintextHosts(url: string): readonly string[] {
  const [, scheme = '', rest = ''] = /^([a-z+]+):\/\/(.*)$/.exec(url) ?? [];
  if (scheme === 'redis+sentinel' || scheme === 'redis+cluster') {
    const hosts = rest
      .slice(rest.lastIndexOf('@') + 1)
      .split(/[/?]/, 1)[0]!
      .split(',');
    return hosts.map((host) => host.replace(/:\d+$/, '')).filter((host) => !isLoopback(host));
  }
  // Several brokers are separated by commas, each with its own scheme. In other addresses a comma belongs to the
  // password.
  return (scheme.startsWith('amqp') ? url.split(',') : [url]).flatMap((one) => {
    if (!URL.canParse(one)) return [];
    const { protocol, hostname } = new URL(one);
    return !PLAIN.includes(protocol) || isLoopback(hostname) ? [] : [hostname];
  });
}
