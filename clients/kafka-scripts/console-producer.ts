// kafka-console-producer: writes each line of standard input as a record.
import { MoldauError } from '../../protocol/failure.ts'
import { CODECS } from '../../protocol/records/batch.ts'
import { interrupts } from '../commands/base/interrupt.ts'
import { linesOf } from '../operations/records/lines.ts'
import { checkWritable } from '../operations/requests/topics.ts'
import { type OutgoingRecord, RecordWriter } from '../operations/requests/writer.ts'
import { createOnFirstUse } from '../operations/topics.ts'
import { CONNECTION_FLAGS, clientProperties, withCluster } from './cluster-access.ts'
import { Flags, refuse } from './flags.ts'

/** These flags have no effect, because every record is acknowledged by all in-sync replicas before the script ends. */
const TUNING = [
  'batch-size',
  'max-block-ms',
  'max-memory-bytes',
  'max-partition-memory-bytes',
  'message-send-max-retries',
  'metadata-expiry-ms',
  'request-required-acks',
  'request-timeout-ms',
  'retry-backoff-ms',
  'socket-buffer-size',
  'timeout'
]
const NAMES = {
  withValue: [...CONNECTION_FLAGS, ...TUNING, 'topic', 'command-property', 'reader-property'],
  switches: ['sync'],
  optional: ['compression-codec'],
  aliases: {
    'broker-list': 'bootstrap-server',
    'producer.config': 'command-config',
    'producer-property': 'command-property',
    property: 'reader-property'
  }
}

export async function run(args: readonly string[]): Promise<void> {
  const flags = new Flags(args, NAMES)
  const topic = flags.required('topic')
  checkWritable(topic)
  const parse = lineParser(flags.pairs('reader-property'))
  const codec = (flags.one('compression-codec') ?? clientProperties(flags).get('compression.type') ?? 'none') || 'gzip'
  const compression = CODECS.find(each => each === codec) ?? refuse(`the codec ${codec} is unknown`)
  await withCluster(flags, async remote => {
    await createOnFirstUse(remote, topic)
    const writer = await RecordWriter.open(remote, { compression })
    const interrupt = interrupts()
    let number = 0
    try {
      for await (const lines of linesOf(process.stdin, interrupt.signal)) {
        for (const line of lines) await writer.write({ topic, ...parse(line, ++number) })
      }
    } finally {
      // The lines before an invalid line are written, as in Kafka.
      await writer.flush()
    }
    if (interrupt.exitCode !== null) process.exit(interrupt.exitCode)
  })
}

/** A line is HEADERS, KEY and VALUE, with the separators and properties of Kafka's LineMessageReader. */
export function lineParser(properties: ReadonlyMap<string, string>) {
  const isOn = (name: string): boolean => properties.get(name)?.trim().toLowerCase() === 'true'
  const nullMarker = properties.has('null.marker') ? Buffer.from(properties.get('null.marker') ?? '') : null
  const orNull = (bytes: Buffer | null): Buffer | null => (bytes !== null && nullMarker?.equals(bytes) ? null : bytes)
  return (line: Buffer, number: number): Omit<OutgoingRecord, 'topic'> => {
    const split = (bytes: Buffer, name: string, usual: string): [Buffer | null, Buffer] => {
      const separator = Buffer.from(properties.get(name) ?? usual)
      const at = bytes.indexOf(separator)
      if (at >= 0) return [bytes.subarray(0, at), bytes.subarray(at + separator.length)]
      if (isOn('ignore.error')) return [null, bytes]
      throw new MoldauError('ERR_INVALID_RECORD', `No ${name.replaceAll('.', ' ')} found on line number ${number}`)
    }
    const [listed, rest] = isOn('parse.headers') ? split(line, 'headers.delimiter', '\t') : [null, line]
    const [key, value] = isOn('parse.key') ? split(rest, 'key.separator', '\t') : [null, rest]
    const pairs =
      orNull(listed)
        ?.toString()
        .split(new RegExp(properties.get('headers.separator') ?? ',')) ?? []
    const headers = pairs.map(pair => {
      const [name, text] = split(Buffer.from(pair), 'headers.key.separator', ':')
      return name === null ? { key: pair, value: null } : { key: name.toString(), value: orNull(text) }
    })
    return { key: orNull(key), value: orNull(value), headers }
  }
}
