// What each page of the manual assumes before its commands: a running broker, topics, files. All commands of a page are
// then run in their order, as printed.
import assert from 'node:assert/strict'
import { symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { schemaClients } from '../frame/cache.ts'
import { blocksOf } from './blocks.ts'
import type { Terminal } from './terminal.ts'

type Step = (terminal: Terminal) => Promise<unknown>

export interface Scene {
  readonly prepare: Step
  /** A file of the suites' cache without which the page is skipped. */
  readonly needs?: string
  /** What the text around a command asks for, by the beginning of that command. */
  readonly before?: Readonly<Record<string, Step>>
  /** Checks the state in which the page leaves its reader. */
  readonly after?: Step
}

/** The pages whose commands need a container engine, Kubernetes or Apache Kafka, each with what runs them instead. */
export const RUN_ELSEWHERE: Readonly<Record<string, string>> = {
  'docs/containers.md': 'the suite container runs the entry of the image',
  'docs/kubernetes.md': 'the suite chart runs the pods',
  'docs/performance.md': 'test/scripts runs the benchmark'
}

export const READY = /moldau.* is ready/
const ORDERS = 'moldau topic create orders -p 3 --if-not-exists && seq 9 | moldau produce orders'
const BILLING = 'moldau consume orders -g billing --from start --exit'
const worker = (group: string, body: string): string =>
  `node --input-type=module -e "import { queue } from 'moldau'
  for await (const job of queue('orders', { group: '${group}' })) { ${body}; break }"`

export async function startBroker(terminal: Terminal, words = ''): Promise<void> {
  await terminal.stop('broker')
  terminal.start('broker', `moldau start ${words}`)
  await terminal.prints('broker', READY)
}

async function withOrders(terminal: Terminal, words = ''): Promise<void> {
  await startBroker(terminal, words)
  await terminal.run(ORDERS)
}

/** Commands without `--config` then reach this broker as its administrator. */
async function startSecured(terminal: Terminal): Promise<void> {
  await terminal.stop('broker')
  await terminal.run('rm -rf moldau-data; [ -e moldau.properties ] || moldau secure')
  await startBroker(terminal, 'moldau.properties')
  await terminal.run('moldau profile add admin --config moldau-secrets/admin.properties --use')
}

function settingsIn(page: string): (readonly string[])[] {
  return blocksOf(page)
    .filter(each => each.lines.every(line => /^[a-z.]+=/.test(line)))
    .map(each => each.lines)
}

/** All nodes are on one machine here, so each has its console at its own name. */
function ofNode(id: number, lines: readonly string[]): string[] {
  return lines.map(line => {
    if (line.startsWith('controller.quorum.')) return line
    const own = line.replace('node.id=1', `node.id=${id}`).replaceAll('kafka-1', `kafka-${id}`)
    return id === 1 ? own : own.replace('localhost', `kafka-${id}`).replace('moldau-data', `moldau-data-${id}`)
  })
}

async function startNode(terminal: Terminal, id: number, lines: readonly string[]): Promise<void> {
  await terminal.stop(`node ${id}`)
  terminal.write(`node-${id}.properties`, ofNode(id, lines))
  terminal.start(`node ${id}`, `moldau start node-${id}.properties`)
  await terminal.prints(`node ${id}`, READY)
}

function fromOneNodeToThree(): Scene {
  const [, own = [], shared = []] = settingsIn('docs/cluster.md')
  const moldau = (terminal: Terminal, words: string) => terminal.run(`moldau ${words} -b kafka-1:9092`)
  return {
    async prepare(terminal) {
      await withOrders(terminal)
      await terminal.run(`${BILLING} && ${worker('mail', 'await job.accept()')}`)
      await terminal.stop('broker')
      await startNode(terminal, 1, own)
      await Promise.all([2, 3].map(id => startNode(terminal, id, [...own, ...shared])))
    },
    before: {
      async 'moldau cluster balance'(terminal) {
        await startNode(terminal, 1, [...own, ...shared])
        await terminal.waitFor('[ "$(moldau cluster -b kafka-1:9092 | grep -c running)" = 3 ]')
      }
    },
    async after(terminal) {
      await terminal.run('curl -s localhost:9094/api/topics')
      await moldau(terminal, 'topic create later')
      const topics = JSON.parse(await moldau(terminal, 'topic list --internal -o json')) as { replicas: number }[]
      assert.deepEqual([...new Set(topics.map(each => each.replicas))], [3])
      for (const topic of ['orders', '__consumer_offsets', '__share_group_state']) {
        await terminal.waitFor(`moldau config get topic:${topic} min.insync.replicas -b kafka-2:9092 | grep ' 2 '`)
      }
      await terminal.stop('node 1', 'SIGKILL')
      await terminal.run('echo 10 | moldau produce orders -b kafka-2:9092')
      await terminal.run('[ "$(moldau consume orders --from start --exit -b kafka-2:9092 | wc -l)" = 10 ]')
    }
  }
}

export const SCENES: Readonly<Record<string, Scene>> = {
  'README.md': {
    async prepare(terminal) {
      await startBroker(terminal)
      for (const { lines } of blocksOf('README.md').filter(each => each.language === 'js'))
        terminal.write(/\w+\.mjs/.exec(lines[0]!)![0], lines)
      terminal.write('server.properties', [
        'node.id=1',
        'log.dirs=./other-data',
        'listeners=PLAINTEXT://localhost:9092'
      ])
    },
    before: {
      'KAFKA_LOG_RETENTION_HOURS=': terminal => terminal.stop('broker').then(() => terminal.run('rm -r moldau-data'))
    }
  },
  'docs/backup.md': {
    prepare: async () => {},
    before: { 'rm -r moldau-data': terminal => terminal.stop('broker') },
    async after(terminal) {
      await terminal.run('diff <(moldau consume orders-old --from start --exit) <(seq 1000)')
      await terminal.run('[ "$(moldau consume prices-before --from start --exit)" = 4.50 ]')
      assert.match(await terminal.run('moldau group describe billing'), /orders-old +0 +600 /)
    }
  },
  'docs/balancing.md': {
    async prepare(terminal) {
      terminal.start('broker', 'moldau dev')
      await terminal.prints('broker', READY)
      await terminal.run(ORDERS)
    }
  },
  'docs/cluster.md': fromOneNodeToThree(),
  'docs/commands.md': {
    async prepare(terminal) {
      await startBroker(terminal)
      terminal.write('orders.txt', ['customer-1:tea'])
      terminal.write('invoice.pdf', ['%PDF'])
    },
    before: {
      'moldau topic trim': terminal =>
        terminal.run(`${ORDERS} -p 0 && moldau topic create copy documents -p 3 --if-not-exists`),
      'moldau group describe': terminal => terminal.run(BILLING),
      'moldau transaction list': terminal =>
        terminal.run(`node -e "const { Kafka } = require('kafkajs')
          const producer = new Kafka({ brokers: ['localhost:9092'], logLevel: 0 }).producer({ transactionalId: 'billing-1', transactionTimeout: 600000 })
          producer.connect().then(() => producer.transaction())
            .then(open => open.send({ topic: 'orders', messages: [{ value: 'open' }] })).then(() => process.exit())"`),
      'moldau secure  ': terminal => terminal.stop('broker'),
      async 'moldau secure node-'(terminal) {
        await terminal.stop('broker')
        const [machine = []] = settingsIn('docs/operating.md')
        await terminal.run('mv moldau-secrets one-broker')
        for (const id of [1, 2, 3]) terminal.write(`node-${id}.properties`, ofNode(id, machine))
      },
      async 'moldau user add alice  '(terminal) {
        await terminal.run('rm -r moldau-secrets; mv one-broker moldau-secrets')
        await startSecured(terminal)
        await terminal.run(ORDERS)
      },
      'moldau user add alice --save': terminal => terminal.run('moldau user delete alice'),
      'moldau user add alice --password-stdin': terminal => terminal.run('moldau user delete alice')
    }
  },
  'docs/console.md': { prepare: terminal => withOrders(terminal).then(() => terminal.run(BILLING)) },
  'docs/cores.md': {
    prepare: async terminal =>
      terminal.write('server.properties', ['log.dirs=./four', 'listeners=PLAINTEXT://localhost:9092'])
  },
  'docs/disks.md': {
    async prepare(terminal) {
      const [directories = []] = settingsIn('docs/disks.md')
      await withOrders(terminal, directories.map(line => `--set ${withLocalPaths(line)}`).join(' '))
    },
    before: {
      // A single broker has no unclean election. Cut records are ordinary segment files, so a copy stands in for them.
      'moldau dump /var/lib/moldau/orders-0.cut': terminal =>
        terminal.run(withLocalPaths('cp -r /disk2/moldau/orders-0 /var/lib/moldau/orders-0.cut000001-stray'))
    }
  },
  'docs/filters.md': { prepare: terminal => withOrders(terminal) },
  'docs/metrics.md': { prepare: startSecured },
  'docs/moving.md': {
    async prepare(terminal) {
      terminal.start(
        'source',
        'moldau start --set listeners=PLAINTEXT://kafka-2:9092 --set log.dirs=./source --set moldau.http.listener=off'
      )
      await terminal.prints('source', READY)
      await startBroker(terminal, '--set listeners=PLAINTEXT://localhost:9092')
      await terminal.run(`export MOLDAU_BOOTSTRAP=kafka-2:9092; ${ORDERS} && ${BILLING}`)
    },
    before: { 'moldau mirror status': terminal => terminal.waitFor('moldau topic describe orders') },
    async after(terminal) {
      await terminal.run('echo 10 | moldau produce orders')
      await terminal.run('[ "$(moldau consume orders -g billing --from start --exit)" = 10 ]')
    }
  },
  'docs/operating.md': {
    prepare: terminal => startSecured(terminal).then(() => terminal.run('cp moldau-secrets/admin.properties .'))
  },
  'docs/queues.md': {
    async prepare(terminal) {
      await withOrders(terminal)
      terminal.write('worker.mjs', blocksOf('docs/queues.md')[0]!.lines)
    },
    before: {
      'moldau group describe': terminal => terminal.run(worker('billing', "await job.reject('card declined')"))
    }
  },
  'docs/quotas.md': { prepare: startBroker },
  'docs/schemas.md': {
    async prepare(terminal) {
      const [schema, program] = blocksOf('docs/schemas.md').filter(each => each.language !== '')
      terminal.write('order.avsc', schema!.lines)
      terminal.write('send.mjs', program!.lines)
      symlinkSync(
        join(dirname(schemaClients.npm), 'node_modules/@kafkajs'),
        join(terminal.directory, 'node_modules/@kafkajs')
      )
    },
    needs: schemaClients.npm,
    async after(terminal) {
      assert.match(await terminal.run('curl -s localhost:9094/api/topics/orders/records'), /item[\\":]+tea/)
      assert.match((await terminal.attempt('echo tea | moldau produce orders')).stderr, /names no schema/)
    }
  },
  'docs/security.md': { prepare: async () => {} },
  'docs/tiered-storage.md': {
    prepare: async terminal => terminal.write('trial.properties', settingsIn('docs/tiered-storage.md')[0]!),
    async after(terminal) {
      await terminal.waitFor('ls bucket/topics/*/0/*.index')
      await terminal.run('diff <(moldau consume orders-copy --from start --exit) <(seq 1000)')
    }
  }
}

/** The directories of docs/disks.md are below the terminal's. */
export function withLocalPaths(line: string): string {
  return line.replace(/\/(disk\d|var\/lib)\/moldau/g, '"$PWD"$&')
}
