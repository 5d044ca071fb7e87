// The scenes of the guides in docs/running.
import assert from 'node:assert/strict'
import { blocksOf } from './blocks.ts'
import {
  BILLING,
  ORDERS,
  READY,
  type Scene,
  settingsIn,
  startBroker,
  startNode,
  startSecured,
  withCluster,
  withOrders,
  worker
} from './stage.ts'
import type { Terminal } from './terminal.ts'

function fromOneNodeToThree(): Scene {
  const [own = []] = settingsIn('docs/running/scale.md')
  const moldau = (terminal: Terminal, words: string) => terminal.run(`moldau ${words} -b kafka-1:9092`)
  return {
    async prepare(terminal) {
      await withOrders(terminal)
      await terminal.run(`${BILLING} && ${worker('mail', 'await job.accept()')}`)
      await terminal.stop('broker')
      await startNode(terminal, 1, own)
      await Promise.all([2, 3].map(id => startNode(terminal, id, own)))
    },
    before: {
      async 'moldau doctor'(terminal) {
        await terminal.waitFor(`! moldau doctor -b kafka-1:9092 | grep -E 'single replica|under-replicated'`)
      }
    },
    async after(terminal) {
      await startNode(terminal, 1, own)
      await terminal.waitFor('[ "$(moldau cluster -b kafka-1:9092 | grep -c running)" = 3 ]')
      await terminal.waitFor(`moldau doctor -b kafka-1:9092 | grep 'are in sync'`)
      await terminal.run('curl -s localhost:8080/api/topics')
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

/** In place of systemd. */
async function startMachines(terminal: Terminal): Promise<void> {
  for (const id of [1, 2, 3]) terminal.start(`node ${id}`, `moldau start node-${id}.properties`)
  for (const id of [1, 2, 3]) await terminal.prints(`node ${id}`, READY)
}

const MACHINES: Scene = { prepare: async () => {}, before: { 'moldau profile add': startMachines } }
const CURL = 'curl -sS --cacert moldau-secrets/ca.pem'

export const RUNNING: Readonly<Record<string, Scene>> = {
  'docs/running/machines.md': {
    ...MACHINES,
    async after(terminal) {
      const topics = `${CURL} https://kafka-1:8080/api/topics`
      assert.match((await terminal.attempt(topics)).stderr, /401/)
      assert.match(await terminal.run(`${topics} -u "admin:$(cat moldau-secrets/admin.password)"`), /orders/)
      await terminal.stop('node 1', 'SIGKILL')
      await terminal.run('echo again | moldau produce orders')
    }
  },
  'docs/running/monitoring.md': {
    ...MACHINES,
    continues: blocksOf('docs/running/machines.md'),
    async after(terminal) {
      const targets = (await terminal.run('cat prometheus.yml')).match(/kafka-\d:\d+/g) ?? []
      const urls = targets.map(target => `https://${target}/metrics`).join(' ')
      const metrics = await terminal.run(`${CURL} -u "prometheus:$(cat prometheus.password)" ${urls}`)
      assert.deepEqual(metrics.match(/(?<=^moldau_active_controller_count )\d/gm)?.sort(), ['0', '0', '1'])
    }
  },
  'docs/running/security.md': { prepare: async () => {} },
  'docs/running/secure-running-cluster.md': {
    prepare: terminal => startSecured(terminal).then(() => terminal.run('cp moldau-secrets/admin.properties .'))
  },
  'docs/running/scale.md': fromOneNodeToThree(),
  'docs/running/upgrade.md': { prepare: withCluster },
  'docs/running/backup.md': {
    prepare: async () => {},
    before: { 'rm -r moldau-data': terminal => terminal.stop('broker') },
    async after(terminal) {
      await terminal.run('diff <(moldau consume orders --from start --exit) <(seq 1000)')
      assert.match(await terminal.run('moldau group describe billing'), /orders +0 +600 /)
    }
  },
  'docs/running/undo.md': {
    prepare: async () => {},
    continues: blocksOf('docs/running/backup.md').slice(0, 2),
    before: {
      'moldau topic list': terminal => terminal.run('moldau topic delete orders'),
      'moldau topic undelete orders --as': terminal =>
        terminal.run('moldau topic delete orders && moldau topic create orders')
    },
    async after(terminal) {
      await terminal.run('diff <(moldau consume orders-old --from start --exit) <(seq 1000)')
      await terminal.run('[ "$(moldau consume prices-before --from start --exit)" = 4.50 ]')
      assert.match(await terminal.run('moldau group describe billing'), /orders-old +0 +600 /)
    }
  },
  'docs/running/tiered-storage.md': {
    prepare: async terminal => terminal.write('trial.properties', settingsIn('docs/running/tiered-storage.md')[0]!),
    async after(terminal) {
      await terminal.waitFor('ls bucket/topics/*/0/*.index')
      await terminal.run('diff <(moldau consume orders-copy --from start --exit) <(seq 1000)')
    }
  },
  'docs/running/mirror.md': {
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
  }
}
