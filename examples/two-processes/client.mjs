import { connect } from 'muster';

await using client = await connect();
const task = await client.submit('resize', { image: 'cat.png', width: 200 }, { priority: 'high' });
console.log(await client.result(task));
