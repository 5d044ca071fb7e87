// Compares the reference of metrics, the dashboard and the alert rules with a scrape that has every metric.

import { readFileSync } from 'node:fs'
import { type Test, test } from 'tap'
import { Metrics } from '../../broker/metrics/metrics.ts'
import { LoopTurns } from '../../broker/runtime/loop-turns.ts'
import { ResourceType } from '../../protocol/constants.ts'
import { alterShareGroupOffsets } from '../../protocol/messages/alter-share-group-offsets.ts'
import { deleteRecords } from '../../protocol/messages/delete-records.ts'
import { incrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { queueOf } from '../broker/features/shares/fixture.ts'
import { commit } from '../broker/http/commit.ts'
import { producerOn } from '../broker/transactions/fixture.ts'
import { securedSettings } from '../clients/console/secured-console.ts'
import { reportOf } from '../clients/mirror/reports.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { projectFiles } from '../harness/project.ts'
import { checkGenerated } from './generated.ts'
import { metricTables } from './metric-tables.ts'

interface Panel {
  readonly id: number
  readonly title: string
  readonly type: string
  readonly targets?: readonly { readonly expr: string }[]
}

const dashboard: { readonly panels: readonly Panel[] } = JSON.parse(readFileSync('docs/grafana-dashboard.json', 'utf8'))
const alerts = readFileSync('docs/alerts.yml', 'utf8')

const namesIn = (expression: string): string[] => expression.match(/\b(kafka|moldau|nodejs|process)_[a-z_]+/g) ?? []

async function scrapeAllMetrics(t: Test): Promise<string> {
  const { settings } = await securedSettings()
  const store = temporaryDirectory()
  const { world, worker } = await queueOf(
    t,
    // Only a stalled queue has the metric of stalls.
    { 'moldau.share.paused': 'true' },
    'listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0',
    `moldau.remote.store=file:${store}`,
    ...settings.filter(each => each.startsWith('ssl.'))
  )
  await (await worker('a')).take()
  await world.create('tiered', { 'remote.storage.enable': 'true' })
  await world.produce('tiered', [{ value: 'one' }])
  await world.create('orders')
  await world.produce('orders', [{ value: 'one' }, { value: 'two' }, { value: 'three' }])
  await world.fetch('orders', 0)
  await commit(world, 'billing', 'orders', 0)
  // Only a group with a trouble has the metrics of troubles.
  await (await world.client()).send(deleteRecords, 2, {
    topics: [{ name: 'orders', partitions: [{ offset: 2 }] }],
    timeoutMs: 10_000
  })
  await commit(world, 'excused', 'orders', 0)
  await (await world.client()).send(alterShareGroupOffsets, 0, {
    groupId: 'mail',
    topics: [{ topicName: 'orders', partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
  })
  await world.create('dlq.mail')
  await world.set(ResourceType.GROUP, 'mail', 'errors.deadletterqueue.topic.name', 'dlq.mail')
  const configs = [{ name: 'moldau.alerts.enable', value: 'false', configOperation: 0 }]
  await (await world.client()).send(incrementalAlterConfigs, 1, {
    resources: [{ resourceType: ResourceType.GROUP, resourceName: 'excused', configs }]
  })
  // An open transaction holds back the last stable offset.
  await (await producerOn(world, 'billing', 2)).write('orders', 'open')
  const { services, memory } = world.broker
  services.measures.timesOfCall('status')
  services.measures.topics.get('orders')!.schemaRefusedRecords++
  services.tiering.counts.add('tiered', 'copyRequests')
  // A single broker has no probes, no links and no verdicts.
  const timing = { waitMs: 0, lowMs: 1, medianMs: 1 }
  const health = Object.defineProperties(services.health, {
    disks: { value: [{ directory: '/data', ...timing }] },
    links: { value: [{ brokerId: 2, trouble: null, ...timing }] },
    degraded: { value: [{ brokerId: 2, cause: 'slow' }] }
  })
  const httpLogins = { succeeded: 0, failed: 0 }
  const pieces = await new Metrics({
    turns: new LoopTurns(),
    memory,
    connections: 1,
    httpLogins,
    replicas: { ...services, health, mirrors: { reports: () => [reportOf(1)] } }
  }).read()
  return pieces.join('')
}

test('the reference has every metric, and the dashboard and the alert rules use no other', async t => {
  const scrape = await scrapeAllMetrics(t)
  const names = new Set(scrape.match(/^[a-z_]+/gm))
  const defined = [...projectFiles('broker/metrics'), ...projectFiles('broker/http')].flatMap(
    path => readFileSync(path, 'utf8').match(/(?<=')(kafka|moldau|nodejs|process)_[a-z_]+(?=')/g) ?? []
  )
  t.ok(defined.length > 60, `${defined.length} metrics`)
  t.strictSame(
    defined.filter(name => !scrape.includes(`# TYPE ${name} `)),
    [],
    'the scrape has every metric of the source'
  )
  for (const { mark, table } of metricTables(scrape)) checkGenerated(t, 'docs/reference/metrics.md', mark, table)

  const panels = dashboard.panels.filter(each => each.type !== 'row')
  t.ok(panels.length > 15)
  t.equal(new Set(dashboard.panels.map(each => each.id)).size, dashboard.panels.length, 'each panel has its own id')
  for (const { title, targets = [] } of panels) {
    const used = targets.flatMap(each => namesIn(each.expr))
    t.ok(used.length > 0, title)
    for (const name of used) t.ok(names.has(name), `${title}: ${name}`)
  }
  const rules = [...alerts.matchAll(/^ +expr: (.+(?:\n {10}.+)*)$/gm)].map(match => match[1]!)
  t.equal(rules.length, alerts.match(/- alert: /g)?.length)
  for (const rule of rules) {
    t.ok(namesIn(rule).length > 0, rule)
    for (const name of namesIn(rule)) t.ok(names.has(name), `${rule}: ${name}`)
  }
})
