// What `moldau dev` shows: its status, the log of its nodes, and the console of a running node.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { test } from 'tap'
import { openLocalConsole } from '../../../broker/net/local-console.ts'
import { BrokerLog } from '../../../clients/launch/dev/broker-log.ts'
import { statusLines } from '../../../clients/launch/dev/output.ts'
import type { NodeState } from '../../../clients/launch/processes/node-process.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePort, listen } from '../../harness/ports.ts'

test('status does not count a node that is down as a leader, although the metadata still does', async t => {
  const ids = [1, 2, 3]
  const states: NodeState[] = ['killed', 'paused', 'running']
  const cluster = {
    layout: ids.map(nodeId => ({ nodeId, host: 'host', port: nodeId })),
    process: (nodeId: number) => ({ state: states[nodeId - 1]!, pid: null })
  }
  const partitions = ids.map(id => ({
    topic: 'a',
    partition: id,
    leaderId: id,
    leaderEpoch: 0,
    replicas: ids,
    isr: ids
  }))
  t.strictSame(statusLines(cluster, { from: 3, brokers: ids, partitions }, 3), [
    '  node 1  killed   host:1',
    '  node 2  paused   host:2',
    '  node 3  running  host:3, leads 1',
    '  3 partitions, 3 with a replica out of sync, 2 without a leader',
    '  no majority: electing leaders needs 2 of 3 nodes; start or resume one'
  ])
})

test('log lines follow the greeting, and a terminal gets only those that need attention', async t => {
  const events = { rebalanced: 'info', gone: 'warn', settings: 'warn', failed: 'error' }
  const all = [...Object.keys(events), 'crash']
  const namesIn = (text: string) => [...(text.match(/\w+$/gm) ?? [])]
  for (const isTTY of [true, false]) {
    const shown: string[] = []
    const log = new BrokerLog(temporaryDirectory(), { isTTY, write: text => shown.push(text) })
    for (const [msg, level] of Object.entries(events)) log.add(1, JSON.stringify({ level, msg }))
    t.strictSame(shown, [])
    log.release()
    log.add(1, 'crash')
    t.strictSame(namesIn(shown.join('')), isTTY ? ['settings', 'failed', 'crash'] : all)
    t.strictSame(namesIn(readFileSync(log.path, 'utf8')), all)
  }
})

test('the local console address skips a closed port, and ends the connections to a paused node', async t => {
  const node = createServer(socket => socket.on('error', () => {}).pipe(socket))
  t.teardown(() => node.close())
  let targets = [await freePort(), await listen(node)]
  const port = await freePort()
  t.equal(await openLocalConsole(() => targets, port), `http://localhost:${port}`)
  t.equal(await openLocalConsole(() => targets, port), null, 'a port in use is not an error')
  const client = connect(port, '127.0.0.1')
  client.write('first')
  t.equal(String(await once(client, 'data')), 'first')
  targets = []
  client.write('second')
  t.strictSame(await Promise.race([once(client, 'data'), once(client, 'end')]), [])
  client.destroy()
})
