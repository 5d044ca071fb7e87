// Renders a scrape of /metrics as the tables of docs/reference/metrics.md.
import { codeList, markdownTable, plainText } from './generated.ts'

/** The mark of each table, with the names that belong to it. The first match applies. */
const TABLES = Object.entries({
  mirrors: /^moldau_mirror_/,
  queues: /^moldau_share_/,
  groups: /^kafka_consumergroup_|^moldau_group_/,
  transactions: /transaction|laststableoffset/,
  tiering: /_remote|_buildremote|^moldau_(upload|store|backup)_/,
  traffic: /_brokertopicmetrics_|^moldau_schema_/,
  requests: /_requestmetrics_|^moldau_(request|call)_/,
  partitions: /^kafka_(log_log|topic|cluster)_/,
  security: /authentication|_expired_|^moldau_(certificate|security|http|authorization|quota)_/,
  cluster:
    /_replicamanager_|_logmanager_|_raft|^kafka_(controller|broker)|^moldau_(clock|quorum|lowered|damage|scrub|set_aside)/,
  brokers: /./
})

interface Row {
  readonly names: string[]
  readonly type: string
  readonly labels: string
  readonly help: string
}

export function metricTables(scrape: string): { mark: string; table: string }[] {
  const rows = readRows(scrape)
  const markFor = ({ names }: Row) => TABLES.find(([, pattern]) => names.some(name => pattern.test(name)))?.[0]
  return TABLES.map(([mark]) => {
    const own = rows.filter(row => markFor(row) === mark)
    const described = own
      .filter(row => !isAsInKafka(row))
      .map(({ names, type, labels, help }) => [codeList(names), labels, plainText(help) + typeNote(names, type)])
    const listed = Array.from(
      Map.groupBy(own.filter(isAsInKafka), row => row.labels),
      ([labels, each]) => [codeList(each.flatMap(row => row.names)), labels, 'As in Kafka.']
    )
    return { mark, table: markdownTable(['Metric', 'Labels', 'Description'], [...described, ...listed]) }
  })
}

/** A second sentence of the help has advice, or a difference from Kafka. */
function isAsInKafka({ names, help }: Row): boolean {
  return names.every(name => /^kafka_(server|log|controller|cluster)_/.test(name)) && !/\. |^Equal/.test(help)
}

/** The page says that a name with `_total` is a counter, and any other a gauge. */
function typeNote(names: readonly string[], type: string): string {
  return names.every(name => type === (name.endsWith('_total') ? 'counter' : 'gauge')) ? '' : ` A ${type}.`
}

/** Metrics that differ only in their names share a row. */
function readRows(scrape: string): Row[] {
  const rows: Row[] = []
  const metrics = scrape.matchAll(/^# HELP (\w+) (.+)\n# TYPE \w+ (\w+)\n((?:\w.*\n)*)/gm)
  for (const [, name = '', help = '', type = '', samples = ''] of metrics) {
    const labels = codeList(new Set(samples.match(/(?<=[{,])(?!le=)\w+(?==")/g)))
    const same = rows.find(row => row.help === help && row.type === type && row.labels === labels)
    if (same === undefined) rows.push({ names: [name], type, labels, help })
    else same.names.push(name)
  }
  return rows
}
