// cub, the program with which init steps of Confluent's images wait for Kafka and for the services around it.
import { MoldauError } from '../../protocol/failure.ts'
import { pause } from '../cluster/pause.ts'
import type { Remote } from '../operations/requests/remote.ts'
import { CONNECTION_FLAGS, RETRY_MS, withCluster } from './cluster-access.ts'
import { Flags, refuse } from './flags.ts'

/** The path at which each service answers when it is ready. */
const SERVICES = new Map([
  ['sr-ready', '/config'],
  ['connect-ready', '/'],
  ['kr-ready', '/topics'],
  ['ksql-server-ready', '/info']
])
const KAFKA_FLAGS = {
  withValue: [...CONNECTION_FLAGS, 'security-protocol', 'z'],
  switches: [],
  aliases: {
    b: 'bootstrap-server',
    bootstrap_broker_list: 'bootstrap-server',
    'bootstrap-servers': 'bootstrap-server',
    c: 'command-config',
    config: 'command-config',
    s: 'security-protocol',
    zookeeper_connect: 'z'
  }
}

export async function run([command = '', ...args]: readonly string[]): Promise<void> {
  if (command === 'kafka-ready') return await kafkaReady(new Flags(args, KAFKA_FLAGS))
  const path = SERVICES.get(command) ?? refuse(`only kafka-ready, ${[...SERVICES.keys()].join(', ')} are supported`)
  const [host, port, seconds] = new Flags(args, { withValue: [], switches: [] }).words
  const url = `http://${host}:${port}${path}`
  if (!isNumber(seconds) || !URL.canParse(url)) refuse(`write ${command} HOST PORT SECONDS`)
  const signal = AbortSignal.timeout(Number(seconds) * 1000)
  while (!(await fetch(url, { signal }).catch(() => null))?.ok) {
    if (signal.aborted) throw new MoldauError('ERR_TIMEOUT', `${url} is not ready after ${seconds} s`)
    await pause(RETRY_MS)
  }
}

function isNumber(text: string | undefined): boolean {
  return /^\d{1,6}(\.\d+)?$/.test(text ?? '')
}

async function kafkaReady(flags: Flags): Promise<void> {
  const [expected, seconds] = flags.words
  if (!isNumber(expected) || !isNumber(seconds) || flags.words.length > 2) {
    refuse('write kafka-ready -b HOST:PORT BROKERS SECONDS')
  }
  const waitMs = Number(seconds) * 1000
  const endMs = performance.now() + waitMs
  const untilEnough = async (remote: Remote): Promise<void> => {
    for (;;) {
      const { brokers } = await remote.persist(() => remote.metadata([]))
      if (brokers.length >= Number(expected)) return
      if (performance.now() > endMs) {
        throw new MoldauError('ERR_TIMEOUT', `Expected ${expected} brokers but found only ${brokers.length}.`)
      }
      await pause(RETRY_MS)
    }
  }
  await withCluster(flags, untilEnough, waitMs)
}
