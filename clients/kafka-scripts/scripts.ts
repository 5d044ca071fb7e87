// `moldau kafka-script NAME ...`: runs a program that compose files call in Kafka's images. In the container image,
// each of these names is a link that leads here. A form that is not supported fails and names moldau's command.
import { VERSION } from '../../broker/version.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { note, printLine } from '../commands/base/print.ts'

interface Script {
  /** The command of moldau for the same purpose. */
  readonly instead: string
  readonly load?: () => Promise<{ run(args: readonly string[]): Promise<void> }>
}

const ofNodes = (name: 'brokerApiVersions' | 'cluster' | 'metadataQuorum') => async () => ({
  run: (await import('./nodes.ts'))[name]
})

const SCRIPTS: Readonly<Record<string, Script>> = {
  'kafka-acls': { instead: 'acl', load: () => import('./acls.ts') },
  'kafka-broker-api-versions': { instead: 'health', load: ofNodes('brokerApiVersions') },
  'kafka-cluster': { instead: 'cluster', load: ofNodes('cluster') },
  'kafka-configs': { instead: 'config', load: () => import('./configs.ts') },
  'kafka-console-consumer': { instead: 'consume', load: () => import('./console-consumer.ts') },
  'kafka-console-producer': { instead: 'produce', load: () => import('./console-producer.ts') },
  'kafka-consumer-groups': { instead: 'group', load: () => import('./consumer-groups.ts') },
  'kafka-metadata-quorum': { instead: 'quorum', load: ofNodes('metadataQuorum') },
  'kafka-topics': { instead: 'topic', load: () => import('./topics.ts') },
  cub: { instead: 'health', load: () => import('./cub.ts') },
  // The name of cub since Confluent Platform 8.
  ub: { instead: 'health', load: () => import('./cub.ts') },
  nc: { instead: 'health', load: () => import('./nc.ts') },
  'kafka-console-share-consumer': { instead: 'consume' },
  'kafka-features': { instead: 'features' },
  'kafka-get-offsets': { instead: 'topic describe' },
  'kafka-groups': { instead: 'group' },
  'kafka-leader-election': { instead: 'cluster' },
  'kafka-log-dirs': { instead: 'cluster' },
  'kafka-reassign-partitions': { instead: 'cluster' },
  'kafka-share-groups': { instead: 'group' },
  'kafka-streams-application-reset': { instead: 'group seek' },
  'kafka-streams-groups': { instead: 'group' },
  'kafka-transactions': { instead: 'transaction' }
}

/** The exit code of every failure is 1, as in Kafka. */
export async function runScript([typed = '', ...args]: readonly string[]): Promise<void> {
  const name = typed.replace(/\.sh$/, '')
  const script = Object.hasOwn(SCRIPTS, name) ? SCRIPTS[name] : undefined
  const advice =
    script === undefined
      ? "run it from Kafka's image, or see 'moldau --help'"
      : `use 'moldau ${script.instead}' (see 'moldau ${script.instead} --help')`
  try {
    if (script?.load === undefined) throw new MoldauError('ERR_USAGE', "this script is not part of moldau's image")
    if (args.includes('--version')) return printLine(`${VERSION} (moldau)`)
    await (await script.load()).run(args)
  } catch (error) {
    if (!isFailure(error)) throw error
    note(`${name}: ${error.message}${error.code === 'ERR_USAGE' ? `; ${script?.load ? 'or ' : ''}${advice}` : ''}`)
    process.exitCode = 1
  }
}
