// A broker that is stopped while it waits for other nodes has stopped cleanly.
import { existsSync } from 'node:fs'
import path from 'node:path'
import { test } from 'tap'
import { type Broker, startBroker } from '../../../broker/broker.ts'
import { loadConfig } from '../../../broker/config/config.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { layOutAnywhere, type NodeLayout } from '../../../clients/launch/processes/layout.ts'
import { CLEAN_SHUTDOWN } from '../../../storage/catalog/directory/checkpoints.ts'
import { temporaryDirectory } from '../../harness/directories.ts'

test('a node that is stopped while it waits for its quorum does not count as crashed', async t => {
  const nodes = await layOutAnywhere({ directory: temporaryDirectory(), brokers: 3 })
  const events: string[] = []
  const logger = createLogger({ level: 'warn', to: { write: line => events.push(JSON.parse(line).msg) } })
  const start = (node: NodeLayout, more: { cancelled?: Promise<void> } = {}): Promise<Broker> => {
    const { config } = loadConfig({ file: { path: node.file, text: node.text }, set: node.set ?? [] })
    return startBroker({ config, logger, onFatal: error => t.fail(error.message), ...more })
  }
  const first = nodes[0]!
  const startAlone = () => t.rejects(start(first, { cancelled: Promise.resolve() }), { code: 'ERR_CLOSED' })
  const startAll = async (): Promise<void> => {
    const brokers = await Promise.all(nodes.map(node => start(node)))
    for (const broker of brokers) await broker.stop()
  }
  await startAlone()
  await startAll()
  await startAlone()
  t.ok(existsSync(path.join(first.directory, CLEAN_SHUTDOWN)))
  await startAll()
  t.strictSame(
    events.filter(each => each === 'unclean-start'),
    []
  )
})
