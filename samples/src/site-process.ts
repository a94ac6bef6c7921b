// The child process of a site: serves the directory that `site-host.ts` sends it, until the parent exits.
import { type Site, startSite } from './site-server.js';

export interface ToSite {
  readonly root: string;
  /** The preferred port. 0 selects any free one. */
  readonly port: number;
}
export interface FromSite {
  readonly url: string;
}

const log = (line: string): void => void process.stderr.write(`${line}\n`);
let site: Site | undefined;

process.on('message', async ({ root, port }: ToSite) => {
  try {
    if (site === undefined)
      site = await startSite(root, port, log).catch((error) => {
        // Another program may have taken the port while the site was down.
        if (error.code !== 'EADDRINUSE') throw error;
        return startSite(root, 0, log);
      });
    else site.exchange(root);
    log(`serving ${root} at ${site.url}`);
    process.send?.({ url: site.url } satisfies FromSite);
  } catch (error) {
    log(`could not serve: ${error}`);
    process.exit(1);
  }
});
process.once('disconnect', () => process.exit());
