import { connect } from 'muster';

const client = await connect({ defaults: '0.3' });
const task = await client.submit('resize', { image: 'cat.png', width: 200 }, { priority: 'high' });
console.log(await client.result(task));
await client.close();
