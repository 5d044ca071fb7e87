// Formats the table of all settings, for the command `moldau config` and for docs/reference/settings.md.

import { synonymsOf } from './log-settings.ts'
import { GROUP_SYNONYMS } from './settings/resources.ts'
import type { Setting } from './settings/setting.ts'
import { AREAS, SCOPES, type Scope } from './settings/table.ts'
import { WITHOUT_FILE } from './sources/sources.ts'

interface Row {
  readonly name: string
  readonly scope: Scope
  readonly area: string
  readonly setting: Setting
  /** When the setting can be changed. */
  readonly change: string
}

const TITLES: Readonly<Record<string, string>> = {
  first: 'What to set first',
  node: 'Node and topics',
  moldau: 'moldau-specific settings',
  connections: 'Connections',
  log: 'Logs',
  groups: 'Groups and committed offsets',
  'consumer groups': 'Groups with the consumer protocol (KIP-848)',
  'share groups': 'Queues (share groups)',
  replication: 'Replication',
  quorum: 'Metadata quorum',
  quotas: 'Quotas',
  security: 'Authentication and permissions',
  tls: 'TLS',
  oauth: 'OAuth',
  topic: 'Topic settings',
  group: 'Group settings',
  'client metrics': 'Settings of a client metrics subscription',
  'broker quota': 'Broker throttles'
}

/** All public settings whose name contains `word`. */
function rows(word = ''): Row[] {
  const found: Row[] = []
  for (const [area, settings] of Object.entries(AREAS)) found.push(...rowsOf('broker', area, settings))
  for (const scope of Object.keys(SCOPES) as Scope[]) {
    if (scope !== 'broker') found.push(...rowsOf(scope, scope, SCOPES[scope]))
  }
  return found.filter(({ name, setting }) => !setting.internal && name.includes(word))
}

/** Some broker settings are read-only. All other settings can be changed at any time. */
function changeOf(scope: Scope, setting: Setting): string {
  return scope === 'broker' ? setting.update : 'at any time'
}

function rowsOf(scope: Scope, area: string, settings: Readonly<Record<string, Setting>>): Row[] {
  return Object.entries(settings).map(([name, setting]) => ({
    name,
    scope,
    area,
    setting,
    change: changeOf(scope, setting)
  }))
}

export function settingsAsText(word?: string): string {
  return rows(word)
    .map(({ name, scope, setting, change }) => {
      const of = scope === 'broker' ? '' : ` (${scope})`
      const why = setting.ignored === null ? '' : ` Without effect: ${setting.ignored}.`
      return `${name}${of}=${setting.defaultText ?? ''}\n    ${setting.allowed}; ${change}. ${setting.doc}${why}\n`
    })
    .join('')
}

export function settingsAsJson(word?: string): string {
  const list = rows(word).map(({ name, scope, area, setting, change }) => {
    const { type, defaultText, allowed, ignored, doc } = setting
    return { name, scope, area, type, default: defaultText, change, allowed, ignored, doc }
  })
  return `${JSON.stringify(list, null, 2)}\n`
}

/** Common settings, in the usual order of a settings file. */
const FIRST = [
  'listeners',
  'advertised.listeners',
  'log.dirs',
  'node.id',
  'controller.quorum.voters',
  'num.partitions',
  'default.replication.factor',
  'min.insync.replicas',
  'log.retention.hours',
  'log.retention.bytes',
  'message.max.bytes',
  'auto.create.topics.enable',
  'moldau.log.flush.policy',
  'moldau.http.listener',
  'moldau.console',
  'moldau.log.level'
]

/** The text of docs/reference/settings.md: common settings, then the other settings by theme, then the settings that have no
 *  effect. */
export function settingsAsMarkdown(word?: string): string {
  const all = rows(word)
  const effective = all.filter(({ setting }) => setting.ignored === null)
  const isFirst = ({ name, scope }: Row): boolean => scope === 'broker' && FIRST.includes(name)
  const first = FIRST.flatMap(name => effective.filter(each => isFirst(each) && each.name === name))
  // The row of a topic or group setting describes Kafka's broker settings that supply its default.
  const inherited = new Set(effective.flatMap(brokerDefaultsOf).filter(name => !name.startsWith('moldau.')))
  const others = effective.filter(each => !isFirst(each) && !(each.scope === 'broker' && inherited.has(each.name)))
  const areas = [...new Set(others.map(each => each.area))]
  const sections = [
    ...(first.length > 0 ? [section('first', first)] : []),
    ...areas.map(area =>
      section(
        area,
        others.filter(each => each.area === area)
      )
    )
  ]
  const ignored = all.filter(({ setting }) => setting.ignored !== null)
  return [HEAD, ...sections, ...(ignored.length > 0 ? [withoutEffect(ignored)] : [])].join('\n')
}

function withoutEffect(ignored: readonly Row[]): string {
  const names = new Set(ignored.map(({ name }) => `\`${name}\``))
  return (
    '## Settings without effect\n\nThe broker accepts and checks these settings, and returns them to clients, so ' +
    'that a file written for Apache Kafka works. `moldau config NAME`\ngives the reason why each has no effect. A ' +
    `policy class prevents the start.\n\n${[...names].join(', ')}\n`
  )
}

const HEAD = `# Settings

Generated by \`moldau config --markdown\`; do not edit. \`moldau config NAME\` also prints a setting's type and bounds. These are those of Apache Kafka 4.4, as are
the names, except those that begin with \`moldau.\`. Where a default differs from Kafka's, the setting's entry gives the reason.

A setting comes from a file with Kafka's names (\`moldau start server.properties\`), from the environment (\`KAFKA_LOG_DIRS\` is
\`log.dirs\`: \`_\` stands for a dot, \`__\` for an underscore, \`___\` for a dash; \`MOLDAU_LOG_FLUSH_POLICY\` is \`moldau.log.flush.policy\`), and
from \`--set key=value\`; later sources take precedence. Settings that are *cluster-wide* or *per-broker* can be changed while the broker runs
(\`moldau config set\`, \`admin.alterConfigs\`), as can those of topics and groups. Broker settings that only supply a default, such as
\`log.segment.bytes\`, are listed with their [topic](#topic-settings) or [group](#group-settings) setting.

The file must be in UTF-8, or in UTF-16 with a byte order mark. \`KAFKA_CFG_LOG_DIRS\`, the form of Bitnami's images, is \`log.dirs\` too; each \`_\` is a dot there.
\`CLUSTER_ID\` sets the id of a new cluster, like \`moldau.cluster.id\`. It is ignored if the data has a cluster id.

A single node has these defaults, with or without a file:

${asLines(Object.entries(WITHOUT_FILE))}

With a file, \`moldau-data\` lies in the file's folder. A relative path that you set starts at the working directory. A node does not start empty while its data is in the other of these two places.

Beside a file that specifies another node, only \`log.dirs\` remains. A controller listener turns the HTTP default off. A file that advertises a network address listens on all addresses.
`

function asLines(rows: readonly (readonly [string, string])[]): string {
  return rows.map(([key, text]) => `    ${key}=${text}`).join('\n')
}

function brokerDefaultsOf({ name, scope }: Row): string[] {
  if (scope === 'topic') return synonymsOf(name).map(([synonym]) => synonym)
  return scope === 'group' && Object.hasOwn(GROUP_SYNONYMS, name) ? [GROUP_SYNONYMS[name]!] : []
}

/** Matches the descriptions of values that name only a type and its bounds. */
const PLAIN_VALUES = /^(true or false|a comma-separated list|an? \w+( (from|of at least) .*)?)$/

function lineOf(row: Row): string {
  const { name, scope, setting, change } = row
  const shown = setting.defaultText === null || setting.defaultText === '' ? '' : `\`${setting.defaultText}\``
  const defaults = brokerDefaultsOf(row).map(each => `\`${each}\``)
  const source = scope === 'broker' ? change : defaults.join(', ')
  const values = PLAIN_VALUES.test(setting.allowed) ? '' : ` Value: ${setting.allowed}.`
  return `| \`${name}\` | ${shown} | ${source} | ${setting.doc.replaceAll('|', '\\|')}${values} |`
}

function section(area: string, of: readonly Row[]): string {
  return [
    `## ${TITLES[area] ?? area.charAt(0).toUpperCase() + area.slice(1)}`,
    '',
    `| Setting | Default | ${of[0]?.scope === 'broker' ? 'Update mode' : 'Broker default'} | Description |`,
    '|---|---|---|---|',
    ...of.map(lineOf),
    ''
  ].join('\n')
}
