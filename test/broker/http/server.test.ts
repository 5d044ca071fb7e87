// Tests /livez, /readyz and /metrics, and which port is used if the default port is in use. A failure of the HTTP
// server only causes a warning.

import { test } from 'tap'
import { type HttpServer, openHttp } from '../../../broker/http/server.ts'
import { type Measured, Metrics } from '../../../broker/metrics/metrics.ts'
import { MemoryBudget } from '../../../broker/net/memory/budget.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { createLogger, readableLine } from '../../../broker/runtime/logger.ts'
import { LoopTurns } from '../../../broker/runtime/loop-turns.ts'
import { Measures } from '../../../broker/runtime/measures.ts'
import type { Readiness } from '../../../broker/startup/progress.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { MemoryLimit } from '../../../protocol/memory-limit.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { worldOf } from '../broker-fixture.ts'

function logged() {
  const lines: { level: string; msg: string; reason?: string }[] = []
  return { lines, logger: createLogger({ level: 'info', to: { write: line => lines.push(JSON.parse(line)) } }) }
}

const turns = new LoopTurns()
const memory = new MemoryBudget({
  clock: systemClock,
  limitBytes: 256 * 2 ** 20,
  cacheBytes: 64 * 2 ** 20,
  maxFrameBytes: 2 ** 20
})
const measured = { turns, memory, connections: 7, replicas: null }
const limits = { 'http-bodies': new MemoryLimit(), 'http-connections': new MemoryLimit() }
const metricsText = async (of: Measured) => (await new Metrics(of).read()).join('')

test('/livez returns 200 while the process runs, and /readyz returns 200 only when the broker is ready', async t => {
  const broker: { readiness: Readiness } = { readiness: 'starting' }
  const { logger } = logged()
  const server = (await openHttp({
    listener: '127.0.0.1:0',
    nextFree: false,
    broker,
    measured,
    limits,
    logger
  })) as HttpServer
  t.teardown(() => server.close())
  const ask = async (path: string) => {
    const response = await fetch(`http://127.0.0.1:${server.port}${path}`)
    return [response.status, await response.text()]
  }
  t.strictSame(await ask('/livez'), [200, '{"status":"live"}'])
  t.strictSame(await ask('/readyz'), [503, '{"status":"not ready","why":"starting"}'])
  broker.readiness = 'ready'
  t.strictSame(await ask('/readyz'), [200, '{"status":"ready"}'])
  t.equal((await ask('/other'))[0], 404)
  turns.start()
  await until(() => turns.count >= 3)
  turns.stop()
  memory.takeSmall(17)
  const [status, text] = await ask('/metrics')
  t.equal(status, 200)
  const value = (name: string) =>
    Number(new RegExp(`^${name.replace(/[{}+]/g, '\\$&')} (\\S+)$`, 'm').exec(String(text))?.[1])
  t.equal(value('moldau_connections'), 7)
  t.equal(value('moldau_memory_bytes{of="small-requests"}'), 17)
  t.equal(value('moldau_loop_turn_cpu_seconds_count'), turns.count)
  t.equal(value('moldau_loop_turn_cpu_seconds_bucket{le="+Inf"}'), turns.count)
  t.ok(value('process_resident_memory_bytes') > 2 ** 20)
})

const valueIn = (text: string, name: string) => Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(text)?.[1])

test('/metrics has the metrics of replicas, of the broker and of the cluster', async t => {
  const world = await worldOf(t, 'min.insync.replicas=1')
  const { broker } = world
  t.equal(broker.readiness, 'ready')
  await world.create('orders', {}, 3)
  const { services } = broker
  const text = await metricsText({ ...measured, replicas: services })
  t.equal(valueIn(text, 'moldau_partition_count'), 3)
  t.equal(valueIn(text, 'moldau_leader_count'), 3)
  t.equal(valueIn(text, 'moldau_active_controller_count'), 1)
  for (const name of ['under_replicated_partitions', 'offline_replica_count', 'offline_partitions_count']) {
    t.equal(valueIn(text, `moldau_${name}`), 0, name)
  }
  t.ok(valueIn(text, 'moldau_disk_free_bytes') > valueIn(text, 'moldau_disk_reserve_bytes'))
  t.notMatch(
    await metricsText(measured),
    /partition_count/,
    'no count of partitions while the log directory is not open'
  )
  const stopped = broker.stop()
  t.equal(broker.readiness, 'stopping')
  await stopped

  const one = { leader: 1, isr: [1, 2, 3], replicas: [1, 2, 3], addingReplicas: [] as number[] }
  const partitions = [
    one,
    { ...one, isr: [1] },
    { ...one, replicas: [1, 2, 3, 4], addingReplicas: [4] },
    { ...one, leader: 2, isr: [2] },
    { ...one, leader: -1 },
    { ...one, leader: 2, replicas: [2, 3], isr: [2] }
  ]
  const topic = { name: 'orders', topicId: 'x', partitions }
  const log = {
    isOffline: false,
    config: { minInsyncReplicas: 2 },
    logEndOffset: 0,
    state: { segments: { sizeInBytes: 0 } }
  }
  const short = { log, hasTooFewReplicas: true }
  const failed = { log: { ...log, isOffline: true }, hasTooFewReplicas: false }
  const replicas = {
    nodeId: 1,
    metadata: {
      image: Object.assign(new MetadataImage(), {
        topicsById: new Map([['x', topic]]),
        topicsByName: new Map([['orders', topic]])
      }),
      topicConfigs: () => new Map()
    },
    partitions: {
      isOffline: (_topic: unknown, index: number): boolean => index >= 3,
      get: (_: string, index: number) => ({ 1: short, 3: failed })[index]
    },
    measures: new Measures(),
    groups: { listGroups: () => ({ groups: [] }) },
    transactions: services.transactions,
    shares: services.shares,
    tiering: services.tiering,
    mirrors: services.mirrors,
    config: services.config,
    security: services.security,
    authorizer: services.authorizer,
    quotas: services.quotas,
    limits: services.limits,
    health: services.health,
    repairs: services.repairs,
    clock: systemClock,
    controller: { isActive: true, metadataLog: services.controller.metadataLog },
    catalog: { offlineCount: 0, online: [] }
  }
  const figures = async () => {
    const said = await metricsText({ ...measured, replicas: replicas as unknown as typeof services })
    return ['partition_count', 'leader_count', 'under_replicated_partitions', 'under_min_isr_partition_count']
      .concat(['offline_replica_count', 'offline_log_directory_count', 'active_controller_count'])
      .concat(['offline_partitions_count'])
      .map(name => valueIn(said, `moldau_${name}`))
  }
  t.strictSame(await figures(), [5, 3, 1, 1, 2, 0, 1, 1])
  replicas.catalog.offlineCount = 1
  replicas.partitions.isOffline = () => true
  replicas.controller.isActive = false
  t.strictSame(await figures(), [5, 3, 1, 1, 5, 1, 0, 0])
})

test('if the HTTP port is in use, the broker takes the next free port, unless a port is set explicitly', async t => {
  const broker = { readiness: 'ready' as const }
  const { logger, lines } = logged()
  const first = (await openHttp({
    listener: '127.0.0.1:0',
    nextFree: false,
    broker,
    measured,
    limits,
    logger
  })) as HttpServer
  t.teardown(() => first.close())
  const listener = `127.0.0.1:${first.port}`
  const second = (await openHttp({ listener, nextFree: true, broker, measured, limits, logger })) as HttpServer
  t.teardown(() => second.close())
  t.ok(second.port > first.port)
  await second.close()
  const reserved = [second.port]
  const third = (await openHttp({ listener, nextFree: true, reserved, broker, measured, limits, logger })) as HttpServer
  t.teardown(() => third.close())
  t.not(third.port, second.port, 'a port of a Kafka listener stays free')
  t.equal(await openHttp({ listener, nextFree: false, broker, measured, limits, logger }), null)
  shows(t, lines, [{ level: 'warn', msg: 'no-http', reason: 'the port is in use' }])
  t.equal(
    await openHttp({ listener: '256.0.0.1:0', nextFree: true, broker, measured, limits, logger }),
    null,
    'an invalid address is a warning, not an error'
  )
  t.equal(lines.length, 2)
})

test('log lines for terminals show level, event and error in readable text', async t => {
  t.equal(
    readableLine(
      '{"level":"warn","time":"2026-05-09T12:01:02.345Z","topic":"orders","partitions":3,"why":"a b","x":[1],"msg":"topic created"}'
    ),
    '12:01:02.345 warn  topic created topic=orders partitions=3 why="a b" x=[1]\n'
  )
  const lines: string[] = []
  const logger = createLogger({ level: 'info', readable: true, to: { write: line => lines.push(line) } })
  const failure = new MoldauError('ERR_NO_SPACE', 'no space', { cause: new Error('ENOSPC') })
  logger.error({ error: failure }, 'request-failed')
  logger.debug('not written')
  t.equal(lines.length, 1)
  t.match(lines[0], /error request-failed error={"code":"ERR_NO_SPACE","message":"no space","cause":"ENOSPC"}\n$/)
})
