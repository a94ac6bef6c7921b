// A client of an earlier version. It responds to the id of a task with the chunks of its stream.
const { join } = require('node:path');

const { directory, settings } = JSON.parse(process.argv[2]);
const { connect } = require(join(directory, 'src/index.ts'));

connect({ settings }).then((client) => {
  process.on('message', async (id) => {
    const chunks = [];
    for await (const entry of client.stream(id)) if (entry.type === 'chunk') chunks.push(entry.data);
    process.send(chunks);
  });
  process.send('ready');
});
