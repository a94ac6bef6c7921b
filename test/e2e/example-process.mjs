// Runs examples sequentially in one process, since loading Muster takes more CPU time than most of them. Exits when the
// event loop is empty.
import { register } from 'node:module';
import { started } from './example-logins.mjs';

register('./example-resolver.mjs', import.meta.url);

const own = { ...process.env };
let out = '';
process.stdout.write = (text) => {
  out += text;
  return true;
};

process.on('message', async ({ file, environment }) => {
  for (const name of Object.keys(process.env)) if (!(name in own)) delete process.env[name];
  Object.assign(process.env, environment);
  out = '';
  // The query makes Node run a file again that it has run before.
  await import(`${file}?${Object.keys(environment).length}`);
  await Promise.all(started.splice(0).map((running) => running.stop()));
  process.send(out);
});
