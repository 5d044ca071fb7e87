// The overview: what needs attention, traffic, brokers with their disks, the largest topics, the groups furthest behind.
import type { Broker, Finding, Overview } from '../contract/contract.ts'
import { Chart } from './components/chart.tsx'
import { type Column, Empty, Loading, Problem, Table, Title } from './components/ui.tsx'
import type { Data } from './state/api.ts'
import { linkTo } from './state/router.ts'
import { bytes, capital, count, duration, NONE, perSecond, plural, short } from './text/format.ts'

export function OverviewPage({ data, error }: Data<Overview>) {
  if (data === null) {
    return (
      <>
        <Title text="Overview" />
        {error === null ? <Loading /> : <Problem text={error} />}
      </>
    )
  }
  return (
    <>
      <Title text="Overview" />
      <Findings findings={data.findings} />
      {data.mayDescribeCluster ? (
        <Charts traffic={data.traffic} />
      ) : (
        <p class="notice">
          You see only the topics and groups that you may describe. Traffic, sizes and disks need Describe on the
          cluster.
        </p>
      )}
      <section>
        <h2>Brokers</h2>
        <Table label="Brokers" columns={BROKER_COLUMNS} rows={data.brokers} keyOf={(each: Broker) => each.id} />
      </section>
      <div class="columns">
        {data.mayDescribeCluster && <Largest overview={data} />}
        <Behind overview={data} />
      </div>
      <p class="muted foot">
        moldau {data.version}, cluster {data.clusterId}, {plural(data.topics, 'topic')},{' '}
        {plural(data.partitions, 'partition')} including internal ones. <a href="api/openapi.json">API description</a>
      </p>
    </>
  )
}

function Findings({ findings }: { findings: readonly Finding[] }) {
  const bad = findings.filter(each => each.level !== 'ok')
  if (bad.length === 0)
    return (
      <p class="notice ok" role="status">
        Nothing needs attention.
      </p>
    )
  return (
    <section aria-label="What needs attention" class="findings">
      {bad.map(each => (
        <div class={`notice ${each.level}`}>
          <strong>{capital(each.text)}</strong>
          {each.advice && <span>{capital(each.advice)}.</span>}
        </div>
      ))}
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
  const ms = (value: number): string => `${value < 10 ? value.toFixed(1) : Math.round(value)} ms`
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
        title="Time until a write is answered"
        atMs={atMs}
        lines={[
          { name: 'median', values: produceMedianMs, color: '--blue' },
          { name: 'slowest 1 %', values: produceP99Ms, color: '--orange' }
        ]}
        format={ms}
      />
    </section>
  )
}

const BROKER_COLUMNS: readonly Column<Broker>[] = [
  {
    name: 'Broker',
    cell: each => (
      <>
        <b>{each.id}</b> <span class="muted">{each.address}</span>
      </>
    )
  },
  {
    name: 'State',
    cell: each => {
      const state = each.state === 'fenced' ? 'not running' : each.state
      const text = each.isController ? `${state}, controller` : state
      return <span class={each.state === 'running' ? 'state ok' : 'state problem'}>{text}</span>
    }
  },
  { name: 'In', isNumber: true, isMinor: true, cell: each => perSecond(bytes(each.bytesIn)) },
  { name: 'Out', isNumber: true, isMinor: true, cell: each => perSecond(bytes(each.bytesOut)) },
  { name: 'Partitions led', isNumber: true, isMinor: true, cell: each => count(each.leaders) },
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
  const forecast = days === null ? '' : `, full in ${plural(days, 'day')}`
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

function Largest({ overview: { largest } }: { overview: Overview }) {
  return (
    <section>
      <h2>Largest topics</h2>
      {largest.length === 0 ? (
        <Empty title="No topic has records yet.">
          <a href={linkTo(['topics'])}>Create a topic</a>
        </Empty>
      ) : (
        <ul class="ranked">
          {largest.map(each => (
            <li>
              <a href={linkTo(['topics', each.topic])}>{each.topic}</a>
              <span>
                {each.isInternal && 'internal, '}
                {bytes(each.bytes)}
              </span>
            </li>
          ))}
        </ul>
      )}
    </section>
  )
}

function Behind({ overview: { behind } }: { overview: Overview }) {
  return (
    <section>
      <h2>Groups furthest behind</h2>
      {behind.length === 0 ? (
        <Empty title="Every group has read everything." />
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
