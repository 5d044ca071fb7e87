// `npm run bench -- cluster`: measures a cluster of three brokers. Measures throughput and latency with acks=all and
// three replicas. Also measures how long partitions accept no records after a fault of their leader, and how long a
// group accepts no commits after a fault of its coordinator. `--help` lists the options.
import { parseArgs } from 'node:util'
import { findTools } from '../../kafka/tools.ts'
import { coordinatorOf, dropTopic, gapsOf, makeTopic, pause } from './gap.ts'
import { latency, throughput } from './load.ts'
import { type ClusterResult, type Fencings, gapsOver, markdownOf, tableOf } from './report.ts'
import { controllerOf, type Subject, startKafka, startMoldau, whole } from './subject.ts'

const LOADS = ['idle', 'throughput', 'latency'] as const
const KILLS = ['kill-leader', 'kill-controller', 'kill-both'] as const
const GAPS = [...KILLS, 'graceful', 'graceful-controller', 'coordinator', 'sigstop'] as const
type Gap = (typeof GAPS)[number]

const { values } = parseArgs({
  args: process.argv.slice(2).filter(each => each !== 'cluster'),
  options: {
    rounds: { type: 'string', default: '10' },
    'against-rounds': { type: 'string', default: '3' },
    seconds: { type: 'string', default: '5' },
    warm: { type: 'string', default: '10' },
    idle: { type: 'string', default: '20' },
    rate: { type: 'string', default: '10000' },
    partitions: { type: 'string', default: '12' },
    'load-partitions': { type: 'string', default: '3' },
    'idle-partitions': { type: 'string', default: '0' },
    only: { type: 'string' },
    against: { type: 'string' },
    set: { type: 'string', multiple: true, default: [] },
    json: { type: 'boolean', default: false },
    markdown: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false }
  }
})

if (values.help) {
  console.log(`npm run bench -- cluster [options]

  --only ROW,ROW        run only these rows: ${[...LOADS, ...GAPS].join(', ')}
  --rounds N            rounds for each kind of failure (10); a round takes a few seconds, or ten with sigstop
  --seconds N           duration of each load measurement (5)
  --warm N              seconds of load before each measurement, so that the JIT compiler can warm up (10)
  --idle N              duration of the idle measurement, in seconds (20)
  --rate N              records per second in the latency measurement (10000)
  --partitions N        partitions in the failure measurements (12)
  --load-partitions N   partitions in the load measurements (3, one led by each broker)
  --idle-partitions N   further partitions that exist during the load measurements and get no records (0)
  --set KEY=VALUE       a broker setting
  --against kafka       also measure Apache Kafka, once with its defaults and once with moldau's session timeouts
  --against-rounds N    rounds for Apache Kafka (3); each takes about a minute
  --json, --markdown    print JSON or Markdown instead of a table`)
  process.exit(0)
}

const wanted = values.only?.split(',') ?? [...LOADS, ...GAPS]
const partitions = Number(values.partitions)
let topics = 0

/** Chooses the broker that the fault affects, and the leader of each partition in a new topic. */
async function parts(subject: Subject, kind: Gap, group: string) {
  const controller = await controllerOf(subject)
  const others = subject.places.map(each => each.nodeId).filter(id => id !== controller)
  const of = (ids: readonly number[]) => Array.from({ length: partitions }, (_, index) => ids[index % ids.length]!)
  if (kind === 'kill-both' || kind === 'graceful-controller') return { victim: controller, leaders: of([controller]) }
  // All partitions are led by other brokers, so the fault should not affect them.
  if (kind === 'kill-controller') return { victim: controller, leaders: of(others) }
  if (kind === 'coordinator') return { victim: await coordinatorOf(subject, group), leaders: of([others[0] as number]) }
  const victim = others[topics % others.length]!
  return { victim, leaders: of([victim]) }
}

async function round(subject: Subject, kind: Gap): Promise<number[]> {
  await whole(subject)
  const group = `bench-${topics}`
  if (kind === 'coordinator') await coordinatorOf(subject, group)
  const { victim, leaders } = await parts(subject, kind, group)
  const topic = `gap-${++topics}`
  await makeTopic(subject, topic, leaders)
  await whole(subject)
  subject.healed()
  const strike = async () => {
    if (kind === 'sigstop') await subject.pause(victim)
    else if (kind === 'graceful' || kind === 'graceful-controller') await subject.stop(victim)
    else await subject.kill(victim)
    // After some faults, responses stop only after a short delay. Wait, so that the gap is not missed.
    await pause(300)
  }
  const gaps = await gapsOf({ subject, topic, leaders, group: kind === 'coordinator' ? group : null, strike })
  if (kind === 'sigstop') await subject.resume(victim)
  else await subject.start(victim)
  await whole(subject)
  // The topic is deleted here so that it does not slow down the next round.
  await dropTopic(subject, topic)
  return gaps
}

async function load(subject: Subject, kind: (typeof LOADS)[number]) {
  if (kind === 'idle') {
    await pause(2000)
    const before = subject.cpuSeconds()
    await pause(Number(values.idle) * 1000)
    return { cpuPercent: Number((((subject.cpuSeconds() - before) / Number(values.idle)) * 100).toFixed(1)) }
  }
  const all = subject.places.map(each => each.nodeId)
  const [seconds, warm] = [Number(values.seconds), Number(values.warm)]
  const topic = `load-${++topics}`
  const count = Number(values['load-partitions'])
  const withIdle = Array.from(
    { length: count + Number(values['idle-partitions']) },
    (_, index) => all[index % all.length]!
  )
  await makeTopic(subject, topic, withIdle)
  const leaders = withIdle.slice(0, count)
  await whole(subject)
  const figures =
    kind === 'throughput'
      ? await throughput(subject, topic, leaders, seconds, warm)
      : await latency(subject, topic, leaders, Number(values.rate), seconds, warm)
  await dropTopic(subject, topic)
  return figures
}

async function measure(subject: Subject, rounds: number): Promise<void> {
  const note = (text: string) => process.stderr.write(`${subject.name}: ${text}\n`)
  const told = (row: string, figures: ClusterResult['figures']) => {
    results.push({ subject: subject.name, row, figures })
    note(`${row} ${JSON.stringify(figures)}`)
  }
  for (const kind of LOADS) if (wanted.includes(kind)) told(kind, await load(subject, kind))
  for (const kind of GAPS.filter(each => wanted.includes(each))) {
    const each: number[] = []
    for (let count = 1; count <= rounds; count++) {
      const gaps = await round(subject, kind)
      each.push(...gaps)
      note(`${kind} ${count} of ${rounds}: ${Math.round(Math.max(...gaps))} ms`)
    }
    told(kind, gapsOver(each, rounds))
  }
}

async function one(starting: Promise<Subject>, rounds: number): Promise<void> {
  const subject = await starting
  try {
    await whole(subject)
    await measure(subject, rounds)
    fencings.push({ subject: subject.name, unexplained: subject.unexplained() })
  } finally {
    await subject.end()
  }
}

const results: ClusterResult[] = []
const fencings: Fencings[] = []
await one(startMoldau(values.set), Number(values.rounds))
if (values.against === 'kafka') {
  const program = findTools()
  if (program === undefined)
    throw new Error('Apache Kafka was not found: MOLDAU_KAFKA_TOOLS names the program that starts it')
  const rounds = Number(values['against-rounds'])
  await one(startKafka(program, 'kafka', []), rounds)
  const likeOurs = ['broker.session.timeout.ms=6000', 'broker.heartbeat.interval.ms=500']
  await one(startKafka(program, 'kafka with our sessions', likeOurs), rounds)
}
if (values.json) console.log(JSON.stringify({ results, fencings }, null, 2))
else console.log((values.markdown ? markdownOf : tableOf)(results, fencings))
process.exit(0)
