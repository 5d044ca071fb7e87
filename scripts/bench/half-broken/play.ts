// Plays one scene on a new cluster, and measures what its clients see.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { pause } from '../../../clients/cluster/pause.ts'
import { type Place, Watch } from '../../../clients/launch/processes/watch.ts'
import { errorName } from '../../../protocol/errors.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { run } from '../../kafka/process.ts'
import { untilDone, untilInSync } from '../client/preparation.ts'
import { freshDirectory, type Launch } from '../subjects/launch.ts'
import { Brokers, nameOf } from './brokers.ts'
import { KafkajsClient, linkTo, PARTITIONS, PromptClient } from './clients.ts'
import { Disks } from './disks.ts'
import { IDS, Machines } from './machines.ts'
import { NameServers } from './name-servers.ts'
import type { Figures } from './results.ts'
import type { Scene, Stage } from './scenes.ts'

export interface PlayOptions {
  readonly launch: Launch
  readonly faultMs: number
  readonly warmMs: number
  /** Of a healthy disk in the scenes about disks. */
  readonly syncMs: number
  readonly directory: string
  /** Keeps the output of the nodes. */
  readonly logs: string | undefined
}

const TOPIC = 'orders'
/** By then a cluster should have its usual speed again. */
const SETTLED_MS = 15_000
const DOCTOR_AFTER_MS = 10_000
/** How long the clients may take to write again after the end of the fault. */
const RETURN_MS = 120_000
/** Full load would fill the disk within the usual five minutes between two checks. */
const LOAD_SETTINGS = ['log.retention.check.interval.ms=1000']
const LOAD_CONFIGS = { 'segment.bytes': 1 << 26, 'retention.bytes': 1 << 26, 'file.delete.delay.ms': 500 }

/** Throws CannotRun if this machine lacks something that the scene needs. */
export async function play(scene: Scene, o: PlayOptions): Promise<Figures> {
  const directory = freshDirectory(o.directory)
  const disks = new Disks(directory)
  if (scene.breaksDisk) disks.compile(o.syncMs)
  const machines = await Machines.open(directory)
  const nameServers = new NameServers()
  const launch = { ...o.launch, settings: [...(scene.isLoaded ? LOAD_SETTINGS : []), ...o.launch.settings] }
  const brokers = new Brokers({ launch, machines, disks, directory, logs: o.logs ?? join(directory, 'logs') })
  try {
    await nameServers.listen(machines.nameServers, new Map(IDS.map(id => [nameOf(id), machines.addressOf(id)])))
    await brokers.startAll()
    const controller = await prepare(brokers.places, scene)
    const [leader = 0, other = 0] = IDS.filter(id => id !== controller)
    const notes: string[] = []
    const stage = { machines, nameServers, disks, brokers, controller, leader, other }
    const create = () =>
      void createAnother(
        brokers.places.filter(each => each.nodeId === leader),
        notes
      )
    const figures = await measure(scene, { ...stage, createTopic: create }, o)
    return { ...figures, notes: [...figures.notes, ...notes] }
  } catch (cause) {
    throw new Error([(cause as Error).message, ...brokers.deaths].join('; '), { cause })
  } finally {
    await Promise.all(IDS.map(id => brokers.kill(id)))
    nameServers.close()
    await machines.close()
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  }
}

/** Returns the controller. */
async function prepare(places: readonly Place[], scene: Scene): Promise<number> {
  const watch = new Watch()
  try {
    await untilInSync({ places, watch })
    await createTopic(places, TOPIC)
    if (scene.isLoaded) await createTopic(places, 'load', LOAD_CONFIGS)
    // So each node has had a connection for the requests that it forwards.
    for (const place of places) await watch.controller(place)
    await untilInSync({ places, watch })
    return await untilDone('a controller', () => watch.first(places, place => watch.controller(place)))
  } finally {
    watch.close()
  }
}

async function createTopic(places: readonly Place[], name: string, settings: object = {}): Promise<void> {
  const assignments = Array.from({ length: PARTITIONS }, (_, partitionIndex) => ({
    partitionIndex,
    brokerIds: IDS.map((_, index) => IDS[(partitionIndex + index) % IDS.length]!)
  }))
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }))
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  const link = linkTo(() => places[0], 60_000)
  const response = await link.send(createTopics, 7, { topics, timeoutMs: 30_000 }).finally(() => link.close())
  const errorCode = response.topics[0]?.errorCode ?? -1
  if (errorCode !== 0) throw new Error(`the topic ${name} was not created: ${errorName(errorCode)}`)
}

async function createAnother(places: readonly Place[], notes: string[]): Promise<void> {
  const beganMs = performance.now()
  const index = notes.push('the creation of another topic has not ended') - 1
  notes[index] = await createTopic(places, 'another').then(
    () => `another topic was created in ${((performance.now() - beganMs) / 1000).toFixed(1)} s`,
    (error: Error) => error.message
  )
}

async function measure(scene: Scene, stage: Stage, o: PlayOptions): Promise<Figures> {
  const { places } = stage.brokers
  const prompt = new PromptClient(places, TOPIC)
  const kafkajs = new KafkajsClient(places, TOPIC)
  const load = scene.isLoaded ? new PromptClient(places, 'load') : null
  const both = [prompt.acknowledged, kafkajs.acknowledged]
  const writeAgain = async (sinceMs: number): Promise<boolean> => {
    const isDone = () => both.every(each => each.allTakeWritesSince(sinceMs))
    while (!isDone() && performance.now() < sinceMs + RETURN_MS) await pause(50)
    return isDone()
  }
  try {
    prompt.write()
    await kafkajs.write()
    if (!(await writeAgain(performance.now()))) throw new Error('the healthy cluster takes no records')
    load?.load()
    await pause(o.warmMs)
    const beganMs = performance.now()
    const loadedBytes = load?.loadBytes ?? 0
    const { struck, heal } = await scene.strike(stage)
    const witness = places.find(each => !struck.includes(each.nodeId)) as Place
    const doctor = pause(Math.min(DOCTOR_AFTER_MS, o.faultMs / 2)).then(() => firstLineOfDoctor(o.launch, witness))
    await pause(o.faultMs)
    const healedMs = performance.now()
    const leaderMoves = prompt.leaderMoves + (load?.leaderMoves ?? 0)
    load?.close()
    await heal()
    const hasReturned = await writeAgain(performance.now())
    const endMs = performance.now()
    prompt.stopWriting()
    kafkajs.close()
    const logs = await prompt.readAll()
    return {
      struck,
      promptGapMs: prompt.acknowledged.longestGapMs(beganMs, endMs),
      kafkajsGapMs: kafkajs.acknowledged.longestGapMs(beganMs, endMs),
      p99BeforeMs: prompt.acknowledged.p99Ms(beganMs - o.warmMs / 2, beganMs),
      p99AfterMs: prompt.acknowledged.p99Ms(beganMs + Math.min(SETTLED_MS, (2 * o.faultMs) / 3), healedMs),
      leaderMoves,
      acknowledged: prompt.acknowledged.count + kafkajs.acknowledged.count,
      lost: prompt.acknowledged.lostIn(logs) + kafkajs.acknowledged.lostIn(logs),
      doctor: await doctor,
      notes: [
        ...(hasReturned ? [] : [`a client still could not write ${RETURN_MS / 1000} s after the end of the fault`]),
        ...(load ? [`the load was ${Math.round((load.loadBytes - loadedBytes) / 1000 / o.faultMs)} MB/s`] : []),
        ...stage.brokers.deaths
      ]
    }
  } finally {
    for (const each of [prompt, kafkajs, load]) each?.close()
  }
}

async function firstLineOfDoctor({ kind, program }: Launch, { host, port }: Place): Promise<string | null> {
  if (kind === 'kafka') return null
  const { stdout, stderr, timedOut } = await run(process.execPath, [program, 'doctor', '-b', `${host}:${port}`])
  return timedOut ? 'no answer within a minute' : ((stdout || stderr).split('\n')[0] ?? '').replace(/ +/g, ' ')
}
