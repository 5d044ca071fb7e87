// The overview: what needs attention, traffic, brokers with their disks, the largest topics, the groups furthest behind.
import { useContext } from 'preact/hooks'
import type { Broker, Finding, Overview } from '../contract/contract.ts'
import { Chart } from './components/chart.tsx'
import { FindingNotice } from './components/finding.tsx'
import { type Column, Empty, Loading, Problem, Table, Title } from './components/ui.tsx'
import { type Data, useLost } from './state/api.ts'
import { OutageContext } from './state/outage.ts'
import { linkTo } from './state/router.ts'
import { bytes, capital, count, duration, NONE, perSecond, plural, short, time } from './text/format.ts'

export function OverviewPage({ data, error }: Data<Overview>) {
  const lost = useLost()
  if (data === null) {
    return (
      <>
        <Title text="Overview" />
        {error === null ? <Loading /> : <Problem text={error} />}
      </>
    )
  }
  if (lost === null && error === null) return <Figures data={data} />
  // Nothing that the page knows is current, so no broker is shown as running.
  const brokers = data.brokers.map(each => ({ ...each, condition: 'unknown', isController: false }))
  return (
    <div class="outdated">
      <Figures data={{ ...data, brokers }} problem={lost === null ? error : null} isOutdated />
    </div>
  )
}

function Figures({ data, problem, isOutdated }: { data: Overview; problem?: string | null; isOutdated?: boolean }) {
  const isUnread = data.old.some(each => each.part === 'brokers' && each.readAtMs === null)
  const missing = data.brokers.filter(each => each.state !== 'running' && each.condition !== 'unknown')
  const withFigures = data.brokers.some(each => each.version !== null)
  const silent = data.brokers.filter(each => withFigures && each.state === 'running' && each.version === null)
  return (
    <>
      <Title text="Overview" />
      {problem && <Problem text={problem} />}
      {isOutdated ? (
        <p class="old">Old figures: the cluster may have changed since.</p>
      ) : (
        <Findings findings={data.findings} />
      )}
      {missing.length > 0 && data.mayDescribeCluster && (
        <p class="old">
          Traffic and sizes lack {missing.length === 1 ? 'broker' : 'brokers'} {missing.map(each => each.id).join(', ')}
          .
        </p>
      )}
      {silent.length > 0 && (
        <p class="old">
          No traffic is known of {silent.length === 1 ? 'broker' : 'brokers'} {silent.map(each => each.id).join(', ')}.
          Only brokers that run moldau report it.
        </p>
      )}
      {data.mayDescribeCluster ? (
        !isUnread && <Charts traffic={data.traffic} />
      ) : (
        <p class="notice">
          You see only the topics and groups that you may describe. Traffic, sizes and disks need Describe on the
          cluster.
        </p>
      )}
      <section>
        <h2>Brokers</h2>
        <Age overview={data} part="brokers" />
        {data.brokers.length > 0 && (
          <Table label="Brokers" columns={brokerColumns(data)} rows={data.brokers} keyOf={(each: Broker) => each.id} />
        )}
      </section>
      <div class="columns">
        {data.mayDescribeCluster && <Largest overview={data} />}
        {!(isOutdated && data.behind.length === 0) && <Behind overview={data} />}
      </div>
      <p class="muted foot">
        moldau {data.version}
        {!isUnread &&
          `, cluster ${data.clusterId}, ${plural(data.topics, 'topic')}, ${plural(data.partitions, 'partition')} including internal ones`}
        . <a href="api/openapi.json">API description</a>
      </p>
    </>
  )
}

type Part = Overview['old'][number]['part']

const isOld = ({ old }: Overview, part: Part): boolean => old.some(each => each.part === part)

/** Marks a part that cannot be read at the moment. */
function Age({ overview, part }: { overview: Overview; part: Part }) {
  const readAtMs = overview.old.find(each => each.part === part)?.readAtMs
  if (readAtMs === undefined) return null
  return (
    <p class="old">
      {readAtMs === null
        ? 'Not known: this cannot be read now.'
        : `Old figures from ${time(readAtMs).slice(11, 19)}: this cannot be read now.`}
    </p>
  )
}

function Findings({ findings }: Pick<Overview, 'findings'>) {
  const bad = findings.filter(each => each.level !== 'ok' && each.causedBy === undefined)
  const consequencesOf = (cause: Finding) => findings.filter(each => findings[each.causedBy ?? -1] === cause)
  const skipped = bad.filter(each => each.isUnchecked)
  if (bad.length === 0)
    return (
      <p class="notice ok" role="status">
        Nothing needs attention.
      </p>
    )
  return (
    <section aria-label="What needs attention" class="findings">
      {bad.map(each => !each.isUnchecked && <FindingNotice finding={each} consequences={consequencesOf(each)} />)}
      {skipped.length > 0 && <p class="old">{skipped.map(each => `${capital(each.text)}.`).join(' ')}</p>}
    </section>
  )
}

function Charts({ traffic }: { traffic: Overview['traffic'] }) {
  const { atMs, recordsIn, bytesIn, bytesOut, produceMedianMs, produceP99Ms } = traffic
  if (atMs.length === 0)
    return (
      <p class="muted" role="status">
        Measuring the traffic…
      </p>
    )
  return (
    <section class="charts" aria-label="Traffic">
      <Chart
        title="Records per second"
        atMs={atMs}
        lines={[{ name: 'in', values: recordsIn, color: '--blue' }]}
        format={short}
      />
      <Chart
        title="Bytes per second"
        steps="bytes"
        atMs={atMs}
        lines={[
          { name: 'in', values: bytesIn, color: '--blue' },
          { name: 'out', values: bytesOut, color: '--green' }
        ]}
        format={bytes}
      />
      <Chart
        title="Produce latency"
        atMs={atMs}
        lines={[
          { name: 'median', values: produceMedianMs, color: '--blue' },
          { name: 'slowest 1 %', values: produceP99Ms, color: '--orange' }
        ]}
        format={duration}
      />
    </section>
  )
}

const STATE_CLASSES: Readonly<Record<string, string>> = {
  running: 'ok',
  degraded: 'warning',
  starting: 'warning',
  fenced: 'warning',
  unknown: ''
}

const brokerColumns = ({ hasController }: Overview): readonly Column<Broker>[] => [
  {
    name: 'Broker',
    cell: each => (
      <>
        <a href={linkTo(['cluster', 'brokers', each.id])}>Broker {each.id}</a> <span class="muted">{each.address}</span>
      </>
    )
  },
  {
    name: 'State',
    cell: each => {
      const { condition, isController, isCordoned } = each
      if (condition === 'running' && !hasController) return <span class="state warning">running, no controller</span>
      const text = [condition, isCordoned && 'cordoned', isController && 'controller'].filter(Boolean).join(', ')
      return <span class={`state ${STATE_CLASSES[condition] ?? 'problem'}`}>{text}</span>
    }
  },
  { name: 'In', isNumber: true, isMinor: true, cell: each => perSecond(bytes(each.bytesIn)) },
  { name: 'Out', isNumber: true, isMinor: true, cell: each => perSecond(bytes(each.bytesOut)) },
  {
    name: hasController ? 'Partitions led' : 'Led before',
    isNumber: true,
    isMinor: true,
    cell: each => count(each.leaders)
  },
  {
    name: 'CPU',
    isNumber: true,
    isMinor: true,
    cell: each => (each.cpu === null ? NONE : `${(each.cpu * 100).toFixed(0)} %`)
  },
  { name: 'Memory', isNumber: true, isMinor: true, cell: each => bytes(each.residentBytes) },
  { name: 'Disk', cell: each => <Disk broker={each} /> }
]

function Disk({ broker }: { broker: Broker }) {
  const { dataBytes, freeBytes, totalBytes, daysUntilFull } = broker
  if (freeBytes === null || totalBytes === null || totalBytes <= 0) return <span class="muted">{NONE}</span>
  const used = 1 - freeBytes / totalBytes
  const days = daysUntilFull === null ? null : Math.max(1, Math.round(daysUntilFull))
  const forecast = days === null ? '' : `, full in ${duration(days * 86_400_000)}`
  const others = totalBytes - freeBytes - (dataBytes ?? 0)
  return (
    <span class="disk">
      <meter min="0" max="1" high={0.8} optimum={0} value={used} aria-label="Used share of the disk">
        {Math.round(used * 100)} %
      </meter>
      <span>
        {bytes(dataBytes)} of records, {bytes(others)} of other files, {bytes(freeBytes)} free{forecast}
      </span>
    </span>
  )
}

function Largest({ overview }: { overview: Overview }) {
  const { largest } = overview
  // A missing broker may have the only topics with records.
  const lacksBroker = overview.brokers.some(each => each.state !== 'running')
  if (largest.length === 0 && lacksBroker && !isOld(overview, 'largest')) return null
  return (
    <section>
      <h2>Largest topics, with all replicas</h2>
      <Age overview={overview} part="largest" />
      {largest.length === 0 ? (
        !isOld(overview, 'largest') && (
          <Empty title="No topic has records yet.">
            <a href={linkTo(['topics'])}>Create a topic</a>
          </Empty>
        )
      ) : (
        <ul class="ranked">
          {largest.map(each => (
            <li>
              <a href={linkTo(['topics', each.topic])}>{each.topic}</a>
              <span>
                {each.isInternal && 'internal, '}
                {bytes(each.bytes)}
                {each.storeBytes !== undefined && ` + ${bytes(each.storeBytes)} in the object store`}
              </span>
            </li>
          ))}
        </ul>
      )}
    </section>
  )
}

function Behind({ overview }: { overview: Overview }) {
  const { behind } = overview
  const isSure = useContext(OutageContext) === 'none' && overview.findings.every(each => each.level !== 'problem')
  return (
    <section>
      <h2>Groups with the highest lag</h2>
      <Age overview={overview} part="behind" />
      {behind.length === 0 ? (
        !isOld(overview, 'behind') && (
          <Empty title={isSure ? 'Every group has read everything.' : 'No group is known to be behind.'} />
        )
      ) : (
        <ul class="ranked">
          {behind.map(each => (
            <li>
              <a href={linkTo(['groups', each.group])}>{each.group}</a>
              <span>
                {duration(each.behindMs)}, {plural(each.lag, 'record')}
              </span>
            </li>
          ))}
        </ul>
      )}
    </section>
  )
}
