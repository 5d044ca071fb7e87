// The scenes of the guides in docs/troubleshooting. They cause the faults that the pages describe.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { blocksOf, CLONE } from './blocks.ts'
import { type Scene, startBroker, withOrders } from './stage.ts'
import type { Terminal } from './terminal.ts'

const FAILING_CONSUMER = `import { Kafka } from 'moldau/kafkajs'
const kafka = new Kafka({ clientId: 'billing', brokers: ['localhost:9092'] })
const consumer = kafka.consumer({ groupId: 'billing', retry: { retries: 1 } })
await consumer.subscribe({ topic: 'orders', fromBeginning: true })
await consumer.run({ eachMessage: async ({ message }) => {
  if (message.offset === '1') throw new Error('bad record')
  console.log('read ' + message.value)
} })`

/** Edits of the guide's connect.mjs, as scripts of sed, by the message that each one causes. */
const MISTAKES = {
  ECONNREFUSED: 's/9092/9099/',
  'Closed connection': '/ssl:/d',
  'self-signed certificate in certificate chain': 's/ssl: .*/ssl: true,/',
  "does not match certificate's altnames": 's/ssl: {/& servername: "other",/',
  'authentication failed': 's/.trim()//',
  'does not support the requested SASL mechanism': 's/scram-sha-512/plain/',
  'Not authorized to access topics': 's/shop.orders/other/',
  'larger than the max message size': 's/value: .tea./value: Buffer.alloc(2e6)/',
  'Transactional Id authorization failed':
    's/kafka.producer(/&{ transactionalId: "other" }/; s/producer.send/producer.transaction/',
  'Not authorized to access group':
    's/await producer.send.*/await kafka.consumer({ groupId: "other" }).run(); process.exit()/'
}

async function makeMistakes(terminal: Terminal): Promise<void> {
  const page = readFileSync(join(CLONE, 'docs/troubleshooting/errors.md'), 'utf8')
  const wrong: string[] = []
  for (const [message, edit] of Object.entries(MISTAKES)) {
    const program = `sed -e '${edit}' -e 's/clientId:/retry: { retries: 1 }, &/' connect.mjs`
    const { stdout, stderr } = await terminal.attempt(`${program} | node --input-type=module`)
    if (!page.includes(`\`${message}\``)) wrong.push(`the page lacks "${message}"`)
    if (!(stdout + stderr).includes(message)) wrong.push(`"${message}" is not in: ${(stdout + stderr).slice(0, 500)}`)
  }
  assert.deepEqual(wrong, [])
  await terminal.stop('broker')
  assert.match(
    (await terminal.attempt('moldau start --set log.dirs=moldau-data-secured')).stderr,
    /moldau\.allow\.unsecured/
  )
}

export const TROUBLESHOOTING: Readonly<Record<string, Scene>> = {
  'docs/troubleshooting/README.md': { prepare: startBroker },
  'docs/troubleshooting/disks.md': { prepare: withOrders },
  'docs/troubleshooting/errors.md': {
    prepare: async () => {},
    // The secured broker, its user, and connect.mjs.
    continues: blocksOf('docs/building/connect.md').slice(0, 4),
    after: makeMistakes
  },
  'docs/troubleshooting/stuck-group.md': {
    async prepare(terminal) {
      await startBroker(terminal, '--topic orders:1')
      await terminal.run("printf '1\\nbad\\n3\\n' | moldau produce orders")
      terminal.write('failing.mjs', [FAILING_CONSUMER])
      terminal.start('consumer', 'node failing.mjs')
      const [shown] = blocksOf('docs/troubleshooting/stuck-group.md')[1]!.lines[0]!.split(':')
      await terminal.waitFor(`moldau group describe billing | grep '${shown}'`)
    },
    after: terminal => terminal.prints('consumer', /^read 3$/m)
  }
}
