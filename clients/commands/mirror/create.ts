// moldau mirror create and update.

import { type Command, InvalidArgumentError, type Option } from 'commander'
import type { Preview, SourceProperties } from '../../../protocol/calls/mirror.ts'
import { someOf } from '../../../protocol/calls/mirror.ts'
import {
  DEFAULT_MIRROR_SETTINGS,
  DEFAULT_SKIPPING_TOPICS,
  type MirrorSettings
} from '../../../protocol/calls/mirror-description.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { askAny } from '../../operations/mirror/requests.ts'
import { type MirrorStatus, partitionsOf } from '../../operations/mirror/status.ts'
import { plural, sum } from '../../operations/quantities.ts'
import { parseByteRate } from '../../operations/records/rate.ts'
import { addressText, parseAddresses } from '../../operations/requests/addresses.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { commandText } from '../../operations/shell-command.ts'
import { type ClientProperties, SERVERS } from '../base/connection-flags.ts'
import { hint, note, printable, printJson, printLine, printTable } from '../base/print.ts'
import { parsed } from '../base/record-flags.ts'
import { readSourceFile } from './source-file.ts'
import { mirrorNamed, type TargetFlags, withTarget, withTargetRemote } from './target.ts'

interface Flags extends TargetFlags {
  readonly from?: string
  readonly topics?: string
  readonly exclude?: string
  readonly groups?: string
  readonly acls?: boolean
  readonly schemas?: boolean
  readonly rate?: number
  readonly replicationFactor?: number
  readonly skipDeleted?: string
  readonly reverse?: boolean
  readonly newSource?: boolean
  readonly dryRun?: boolean
}

const HELP = `
A PATTERN is a comma-separated list. Each entry is a name, a name with *, or a
regular expression for the whole name. Quote it, so that the shell keeps the *.

--config is the file of a Java or librdkafka client of the SOURCE. Its TLS and
SASL settings and its key and trust stores are sent to the brokers, which keep
them as secrets. The file for this cluster is given with --target-config.`

const EXAMPLES = `

Examples:
  moldau mirror create old --from kafka:9092 --topics '*' --dry-run
  moldau mirror create cloud --config client.properties --topics 'orders.*'`

export function defineCreate(command: Command): void {
  withSettings(command.argument('<NAME>', 'a name for the mirror'), true)
    .description('Start mirroring topics from another cluster, preserving their offsets.')
    .option('--reverse', "reverse a promoted mirror: this cluster's topics become copies of the source's")
    .option('--dry-run', 'only connect to the source, and list the topics that match')
    .addHelpText('after', HELP + EXAMPLES)
    .action(create)
}

export function defineUpdate(command: Command): void {
  withSettings(command.argument('<MIRROR>'), false)
    .description("Change a mirror's patterns, rate limit, addresses or credentials.")
    .option('--new-source', 'continue with a cluster that was restored or mirrored from the source')
    .option('--no-acls', 'stop copying ACLs')
    .addHelpText('after', HELP)
    .action(update)
}

function withSettings(command: Command, isNew: boolean): Command {
  const unless = (text: string): string => (isNew ? ` (default: ${text})` : '')
  withTarget(command)
    .option('--from <HOST:PORT>', `brokers of the source (default: ${SERVERS} of --config)`)
    .addOption(
      command.createOption('--topics <PATTERN>', 'the topics to copy').argParser(patterns).makeOptionMandatory(isNew)
    )
    .option('--exclude <PATTERN>', 'topics to exclude', patterns)
    .option('--groups <PATTERN>', `the groups whose offsets are copied; '' for none${unless('all')}`, patterns)
    .option('--acls', 'also copy the ACLs of these topics, of groups and of transactional ids')
    .option('--schemas', 'copy the schemas (default: if the source has any)')
    .option('--no-schemas', 'copy no schemas, although records may then decode with the wrong ones')
    .option(
      '--skip-deleted <PATTERN>',
      `topics that continue if the source deletes records before they are copied${unless(DEFAULT_SKIPPING_TOPICS)}`,
      patterns
    )
    .option(
      '--rate <SIZE>',
      `total rate limit in bytes per second, such as 50MB, or none${unless('none')}`,
      parsed('--rate', parseByteRate)
    )
    .option(
      '--replication-factor <N>',
      `replication factor of new topics${unless('as for the offsets of groups')}`,
      replicas
    )
  const config = command.options.find(each => each.long === '--config') as Option
  config.description = 'a Kafka client properties file for the source cluster'
  return command
}

function patterns(text: string, earlier: string | undefined): string {
  return earlier ? `${earlier},${text}` : text
}

function replicas(text: string): number {
  if (!/^[1-9]\d{0,3}$/.test(text)) throw new InvalidArgumentError('It must be a number from 1 to 9999.')
  return Number(text)
}

interface Given {
  readonly settings: Partial<MirrorSettings>
  readonly properties: SourceProperties | null
  readonly target: TargetFlags
}

async function givenBy({ config, ...flags }: Flags): Promise<Given> {
  if (flags.topics?.trim() === '') throw new MoldauError('ERR_USAGE', "--topics is empty; '*' stands for all topics")
  const file = config === undefined ? null : await readSourceFile(config)
  const [servers, origin] =
    flags.from === undefined ? [file?.servers, `${SERVERS} in ${config}`] : [flags.from, '--from']
  if (servers?.includes('@'))
    throw new MoldauError('ERR_USAGE', `${origin}: write only HOST:PORT; credentials belong in the file of --config`)
  const all = {
    from: servers === undefined ? undefined : parseAddresses(servers, origin),
    topics: flags.topics,
    excludedTopics: flags.exclude,
    groups: flags.groups,
    copiesAcls: flags.acls,
    copiesSchemas: flags.schemas,
    skippingTopics: flags.skipDeleted,
    isReverse: flags.reverse,
    rate: flags.rate === Number.POSITIVE_INFINITY ? -1 : flags.rate,
    replicationFactor: flags.replicationFactor
  }
  const settings = Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined))
  return { settings, properties: file?.properties ?? null, target: flags }
}

async function create(name: string, flags: Flags): Promise<void> {
  const { settings: given, properties, target } = await givenBy(flags)
  const { from, topics = '' } = given
  if (from === undefined)
    throw new MoldauError('ERR_USAGE', `name the source with --from HOST:PORT, or with ${SERVERS} in --config FILE`)
  const choice = flags.schemas === false ? { omitsSchemas: true } : {}
  const settings = { ...DEFAULT_MIRROR_SETTINGS, ...given, ...choice, from, topics }
  const validateOnly = flags.dryRun === true
  const preview = await withTargetRemote(target, (remote, ofTarget) => {
    warnOfPlainText(remote, ofTarget, properties)
    return askAny(remote, { action: 'create', name, settings, properties: properties ?? {}, validateOnly })
  })
  if (flags.output === 'json') return printJson({ name, isChanged: !validateOnly, settings, ...preview })
  const source = `cluster ${printable(preview.sourceClusterId)} at ${from.map(addressText).join(',')}`
  if (validateOnly && preview.topics.length > 0)
    printTable(
      ['TOPIC', 'PARTITIONS'],
      preview.topics.map(each => [each.name, each.partitionCount])
    )
  printLine(`${validateOnly ? 'would create' : 'created'} mirror ${name} of ${source}: ${topicsText(preview)}`)
  for (const each of preview.notes) printLine(`note: ${printable(each)}`)
  if (validateOnly) note('nothing was changed')
  else hint(`'${commandText(['mirror', 'status'], [name])}' shows its progress`)
}

async function update(name: string, flags: Flags, command: Command): Promise<void> {
  const { settings, properties, target } = await givenBy(flags)
  if (Object.keys(settings).length === 0 && properties === null && !flags.newSource)
    command.error('error: nothing to change: give --topics, --rate, --config or another setting')
  const preview = await withTargetRemote(target, async (remote, ofTarget) => {
    const status = await mirrorNamed(remote, name)
    const movedTopics = flags.newSource ? movableTopics(status) : undefined
    warnOfPlainText(remote, ofTarget, properties)
    return await askAny(remote, { action: 'update', name, settings, properties, movedTopics })
  })
  if (flags.output === 'json') return printJson({ name, isChanged: true, settings, ...preview })
  printLine(`changed mirror ${name}`)
  for (const each of preview.notes) printLine(`note: ${printable(each)}`)
}

/** The members of a chain of mirrors have different producer ids, so no marker of another one would end a transaction
 *  that is open here. */
function movableTopics(status: MirrorStatus): string[] {
  const { name } = status.mirror
  if (partitionsOf(status).some(each => each.state === 'copying'))
    throw new MoldauError(
      'ERR_REQUEST_FAILED',
      `mirror ${name} still copies from its source; '${commandText(['mirror', 'pause'], [name])}' first`
    )
  const settled = status.topics.filter(topic =>
    topic.partitions.every(each => each.leader !== null && each.openTransactions === 0)
  )
  return settled.map(each => each.name)
}

function topicsText({ topics }: Preview): string {
  if (topics.length === 0) return 'no topic to copy so far; the source lists only those that its user may describe'
  const partitions = plural(sum(topics.map(each => each.partitionCount)), 'partition')
  return `${plural(topics.length, 'topic')} with ${partitions} (${printable(someOf(topics.map(each => each.name)))})`
}

function warnOfPlainText({ address }: Remote, ofTarget: ClientProperties, sent: SourceProperties | null): void {
  const hasSecrets = sent !== null && ('sasl.mechanism' in sent || 'ssl.keystore.key' in sent)
  const isSafe =
    /SSL$/i.test(ofTarget.get('security.protocol') ?? '') || /^(localhost|127\.[\d.]+|::1)$/.test(address.host)
  if (hasSecrets && !isSafe)
    note(`moldau: warning: the source's credentials are sent to ${addressText(address)} without TLS`)
}
