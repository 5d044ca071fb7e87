// Members for the suite `running-groups`: kafkajs in this process, Java consumers in one JVM,
// and librdkafka in one Python process. All members commit after each read, and report the offsets that they read.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import { end, launch, onLines, run, which } from '../../../scripts/kafka/process.ts'
import { missingTool } from '../../missing-tools.ts'
import { kafkaOf } from '../frame/kafkajs-client.ts'
import type { Target } from '../frame/suite.ts'
import { noTools } from '../java/tools.ts'

export interface Group {
  readonly name: string
  readonly client: 'kafkajs' | 'java' | 'librdkafka'
  /** The assignment strategies, separated by commas; kafkajs uses its default. If this is not set, Java uses
   *  group.protocol=consumer. */
  readonly strategy?: string
  readonly isStatic?: boolean
  /** The group reads a topic to which no records are added. */
  readonly isIdle?: boolean
}

/** A range of consecutive offsets that a member has read. */
export interface ReadRange {
  readonly group: string
  readonly member: string
  readonly partition: number
  readonly first: number
  readonly last: number
}

export interface MemberOptions {
  readonly target: Target
  readonly topicOf: (group: Group) => string
  readonly groups: readonly Group[]
  /** The number of members in each group. */
  readonly count: number
  readonly onRead: (range: ReadRange) => void
}

/** Ends the members that were started. */
export type Stop = () => Promise<void>

export const groupIdOf = ({ tag }: Target, group: string): string => `${tag}-${group}`

/** Why the client cannot run on this machine; null if it can. */
export async function missing({ client }: Group, { tools }: Target): Promise<string | null> {
  if (client === 'java') return tools === undefined ? noTools : null
  if (client === 'kafkajs') return null
  const python = which('/usr/bin/python3')
  const isThere = python !== undefined && (await run(python, ['-c', 'import confluent_kafka'])).code === 0
  return isThere ? null : missingTool('python-confluent_kafka')
}

export async function startMembers(options: MemberOptions): Promise<Stop> {
  const of = (client: Group['client']): MemberOptions => {
    return { ...options, groups: options.groups.filter(each => each.client === client) }
  }
  const stops = await Promise.all([
    startKafkajs(of('kafkajs')),
    startJava(of('java')),
    startLibrdkafka(of('librdkafka'))
  ])
  return async () => {
    await Promise.all(stops.map(stop => stop()))
  }
}

/** The names of all members with their groups. */
function namesOf({ groups, count }: MemberOptions): { name: string; group: Group }[] {
  return groups.flatMap(group => Array.from({ length: count }, (_, i) => ({ name: `${group.name}.${i}`, group })))
}

/** Ends a process whose members leave their groups at SIGTERM. */
async function ended(child: ChildProcess): Promise<void> {
  const exit = once(child, 'exit')
  end(child, 'SIGTERM')
  await exit
}

const groupOf = (member: string): string => member.split('.')[0] ?? ''

async function startKafkajs(options: MemberOptions): Promise<Stop> {
  const { target, topicOf, onRead } = options
  const kafka = kafkaOf(target)
  const consumers = await Promise.all(
    namesOf(options).map(async ({ name, group }) => {
      const consumer = kafka.consumer({ groupId: groupIdOf(target, group.name) })
      await consumer.connect()
      await consumer.subscribe({ topic: topicOf(group), fromBeginning: true })
      await consumer.run({
        eachBatch: async ({ batch: { partition, messages } }) => {
          const [first, last] = [messages[0], messages.at(-1)].map(message => Number(message?.offset))
          if (first === undefined || last === undefined) return
          onRead({ group: group.name, member: name, partition, first, last })
        }
      })
      return consumer
    })
  )
  return async () => {
    await Promise.all(consumers.map(consumer => consumer.disconnect()))
  }
}

interface JavaEvent {
  readonly name: string
  readonly partitions?: readonly {
    readonly partition: number
    readonly minOffset: number
    readonly maxOffset: number
  }[]
}

function assignorsOf({ strategy = '' }: Group): string {
  const names = strategy.split(',').map(name => `org.apache.kafka.clients.consumer.${name}`)
  return names.join(',')
}

async function startJava(options: MemberOptions): Promise<Stop> {
  const { target, topicOf, onRead } = options
  const members = namesOf(options)
  if (members.length === 0 || target.tools === undefined) return async () => {}
  const child = await target.tools.launchOwn('VerifiableConsumers')
  onLines(child, line => {
    // The client's log lines are on stdout too.
    const [, member = '', event] = /^(\S+) (\{.*)$/.exec(line) ?? []
    if (event === undefined) return
    const { name, partitions = [] } = JSON.parse(event) as JavaEvent
    if (name !== 'records_consumed') return
    for (const { partition, minOffset: first, maxOffset: last } of partitions) {
      onRead({ group: groupOf(member), member, partition, first, last })
    }
  })
  for (const { name, group } of members) {
    const groupId = groupIdOf(target, group.name)
    const words = ['--bootstrap-server', target.bootstrap, '--topic', topicOf(group), '--group-id', groupId]
    words.push('--reset-policy', 'earliest')
    if (group.strategy === undefined) words.push('--group-protocol', 'consumer')
    else words.push('--assignment-strategy', assignorsOf(group))
    if (group.isStatic === true) words.push('--group-instance-id', name)
    child.stdin?.write(`${[name, ...words].join(' ')}\n`)
  }
  return () => ended(child)
}

async function startLibrdkafka(options: MemberOptions): Promise<Stop> {
  const { target, topicOf, onRead } = options
  const members = namesOf(options).map(({ name, group }) => {
    return [name, topicOf(group), groupIdOf(target, group.name), group.strategy].join('=')
  })
  if (members.length === 0) return async () => {}
  const program = resolve('test/interop/programs/consumers.py')
  const child = launch('/usr/bin/python3', [program, target.bootstrap, ...members])
  child.stderr?.setEncoding('utf8').on('data', (text: string) => process.stderr.write(text))
  onLines(child, line => {
    const [member = '', ...numbers] = line.split(' ')
    const [partition = 0, first = 0, last = 0] = numbers.map(Number)
    onRead({ group: groupOf(member), member, partition, first, last })
  })
  return () => ended(child)
}
