// One broker: its state, disks, connections by client, certificates and settings.

import type { ComponentChildren } from 'preact'
import type { BrokerDetails, BrokerRow } from '../../contract/cluster.ts'
import { pathOf } from '../../contract/paths.ts'
import { ActionDialog, type CommandProps, ListStatus } from '../components/forms.tsx'
import { Settings } from '../components/settings.tsx'
import { type Column, Empty, Table, Title, useDialog } from '../components/ui.tsx'
import { CertificateTable } from '../security/certificates.tsx'
import { request, useData } from '../state/api.ts'
import type { May } from '../state/permissions.ts'
import { linkTo } from '../state/router.ts'
import { bytes, capital, count, duration, NONE, plural } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'
import { MoveDialog, mayMove } from './move-dialog.tsx'

const REFRESH_MS = 5000
const PARTS = ['disks', 'clients', 'certificates', 'settings']

interface Props {
  readonly id: string
  readonly part: string
  readonly may: May
  readonly bootstrap: string
}

const isCordoned = (disk: Disk): boolean => disk.state === 'cordoned'

export function BrokerState({ broker: { state, disks, outOfSync } }: { broker: BrokerRow }) {
  if (state !== 'running') return <span class="state problem">{state}</span>
  if (disks?.some(each => each.state === 'offline'))
    return <span class="state problem">running, a disk is offline</span>
  if (outOfSync === null) return <span class="state warning">running, no controller</span>
  if (outOfSync > 0) return <span class="state warning">running, {count(outOfSync)} under-replicated</span>
  if (disks?.every(isCordoned)) return <span class="state warning">running, cordoned</span>
  return <span class="state ok">running</span>
}

export function BrokerPage(props: Props) {
  const { id, part, may, bootstrap } = props
  const { data, error, reload } = useData<BrokerDetails>(pathOf('broker', id), REFRESH_MS)
  const [dialog, setDialog, close] = useDialog<'drain' | 'uncordon'>(reload)
  return (
    <>
      <p class="path">
        <a href={linkTo(['cluster'])}>Cluster</a>
      </p>
      <Title text={`Broker ${id}`}>
        {data?.disks?.some(isCordoned) && may.cluster('ALTER_CONFIGS') && (
          <button onClick={() => setDialog('uncordon')}>Uncordon</button>
        )}
        {data !== null && mayMove(may) && <button onClick={() => setDialog('drain')}>Drain</button>}
      </Title>
      <ListStatus data={data} error={error} />
      {data !== null && <Facts data={data} isOld={error !== null} />}
      {data?.problem === null && (
        <>
          <nav class="tabs" aria-label="Parts of the broker">
            {PARTS.map(each => (
              <a href={linkTo(['cluster', 'brokers', id, each])} aria-current={part === each ? 'page' : undefined}>
                {capital(each)}
              </a>
            ))}
          </nav>
          <Part {...props} data={data} reload={reload} />
        </>
      )}
      {dialog === 'drain' && <MoveDialog drain={Number(id)} bootstrap={bootstrap} onClose={close} />}
      {dialog === 'uncordon' && data !== null && <Uncordon data={data} bootstrap={bootstrap} onClose={close} />}
    </>
  )
}

const CORDONED = 'cordoned.log.dirs'

function Uncordon({ data: { id, settings }, bootstrap, onClose }: CommandProps & { data: BrokerDetails }) {
  // A value in the broker's file cannot be removed from here, only overridden.
  const value = settings?.find(each => each.name === CORDONED)?.isSetHere === false ? '' : null
  const words = value === null ? ['delete', `broker:${id}`, CORDONED] : ['set', `broker:${id}`, `${CORDONED}=`]
  return (
    <ActionDialog
      title={`Uncordon broker ${id}`}
      verb="Uncordon the broker"
      command={commandLine(bootstrap, ['config', ...words])}
      action={() => request('PATCH', pathOf('broker', String(id)), { settings: { [CORDONED]: value } }).then(onClose)}
      onClose={onClose}
    >
      <p>
        The broker gets replicas of new topics again. To give it a share of the existing ones, balance the cluster
        afterwards.
      </p>
    </ActionDialog>
  )
}

/** A shorter wait is that of an operation in progress. */
const LATE_MS = 1000

function healthFacts({ syncMs, oldestSyncMs, clockOffsetMs, links }: NonNullable<BrokerDetails['health']>) {
  const short = (ms: number): string => (ms < 1 ? 'under 1 ms' : `${count(ms)} ms`)
  const late = (text: string) => <span class="state problem">{text}</span>
  const offset = `${duration(Math.abs(clockOffsetMs))} ${clockOffsetMs > 0 ? 'ahead' : 'behind'}`
  const ofLinks = links.map(({ brokerId, roundTripMs, unansweredMs }): [string, ComponentChildren] => [
    `Link to broker ${brokerId}`,
    unansweredMs >= LATE_MS ? late(`no response for ${duration(unansweredMs)}`) : short(roundTripMs)
  ])
  return {
    ...(syncMs !== null && { 'Fsync latency': short(syncMs) }),
    ...(oldestSyncMs >= LATE_MS && { 'Oldest pending fsync': late(duration(oldestSyncMs)) }),
    ...(links.length > 0 && { Clock: Math.abs(clockOffsetMs) < LATE_MS ? 'agrees' : late(offset) }),
    ...Object.fromEntries(ofLinks)
  }
}

function Facts({ data, isOld }: { data: BrokerDetails; isOld: boolean }) {
  const facts = {
    State: isOld ? 'unknown; the figures are old' : <BrokerState broker={data} />,
    'Inter-broker address': data.address,
    ...(data.rack !== null && { Rack: data.rack }),
    'Partitions led': data.leaders === null ? 'unknown' : count(data.leaders),
    Replicas: count(data.replicas),
    ...(data.problem === null && {
      Memory: bytes(data.residentBytes),
      'Running for': duration(data.uptimeMs),
      Version: data.version ?? NONE
    }),
    ...(data.health !== null && healthFacts(data.health)),
    ...(data.integrity !== null && { Scrub: scrubText(data.integrity), Damage: <Damage {...data.integrity} /> })
  }
  return (
    <>
      <dl class="facts">
        {Object.entries(facts).map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd class="value">{value}</dd>
          </div>
        ))}
      </dl>
      {data.problem !== null && (
        <div class="notice problem" role="alert">
          <strong>{capital(data.problem)}.</strong>
          <span>
            Only the broker itself knows its disks, clients, certificates and settings. The figures above are from the
            cluster's metadata.
          </span>
        </div>
      )}
    </>
  )
}

type Integrity = NonNullable<BrokerDetails['integrity']>

function scrubText({ isScrubbing, scrubPercent, scrubAgeMs }: Integrity): string {
  if (!isScrubbing) return 'off'
  return scrubPercent < 100 ? `${scrubPercent} % checked` : `ended ${duration(scrubAgeMs)} ago`
}

function Damage({ damagedCount, repairedCount }: Integrity) {
  if (damagedCount > 0) return <span class="state problem">{plural(damagedCount, 'range')} not repaired</span>
  if (repairedCount > 0) return <span class="state warning">{plural(repairedCount, 'range')} repaired</span>
  return <>none found</>
}

function Part({ id, part, may, bootstrap, data, reload }: Props & { data: BrokerDetails; reload: () => void }) {
  const { disks, clients, certificates, settings } = data
  const tooOld = <Empty title={`The version of this broker does not report its ${part}.`} />
  if (part === 'disks')
    return <Table label="Disks" columns={DISK_COLUMNS} rows={disks ?? []} keyOf={(each: Disk) => each.directory} />
  if (part === 'clients') return clients === null ? tooOld : <Clients clients={clients} total={data.connections ?? 0} />
  if (part === 'certificates') return certificates === null ? tooOld : <CertificateTable certificates={certificates} />
  if (part !== 'settings') return <Empty title="There is no such page." />
  return (
    <Settings
      owner={{ type: 'broker', name: id }}
      settings={settings}
      mayChange={may.cluster('ALTER_CONFIGS')}
      bootstrap={bootstrap}
      reload={reload}
    />
  )
}

type Disk = NonNullable<BrokerRow['disks']>[number]

const DISK_STATES = { online: 'ok', cordoned: 'warning', offline: 'problem' }
const DISK_COLUMNS: readonly Column<Disk>[] = [
  {
    name: 'Log directory',
    cell: ({ directory, state }) => (
      <>
        <code class="value">{directory}</code>
        <small>
          <span class={`state ${DISK_STATES[state]}`}>
            {state === 'cordoned' ? 'cordoned: gets no new replicas' : state}
          </span>
        </small>
      </>
    )
  },
  {
    name: 'Replicas',
    isNumber: true,
    isMinor: true,
    cell: each => (each.state === 'offline' ? NONE : count(each.replicas))
  },
  {
    name: 'Size of its replicas',
    isNumber: true,
    cell: each => (each.state === 'offline' ? NONE : bytes(each.dataBytes))
  },
  {
    name: 'Disk',
    cell: ({ freeBytes, totalBytes }) =>
      freeBytes === null || !totalBytes ? (
        NONE
      ) : (
        <span class="disk">
          <meter
            min="0"
            max="1"
            high={0.8}
            optimum={0}
            value={1 - freeBytes / totalBytes}
            aria-label="Used share of the disk"
          />
          {bytes(freeBytes)} free of {bytes(totalBytes)}
        </span>
      )
  }
]

type Client = NonNullable<BrokerDetails['clients']>[number]

const CLIENT_COLUMNS: readonly Column<Client>[] = [
  {
    name: 'Client id',
    cell: each => (each.clientId === '' ? <span class="muted">none</span> : <span class="value">{each.clientId}</span>)
  },
  { name: 'User', isMinor: true, cell: each => <span class="value">{each.principal}</span> },
  { name: 'Address', cell: each => each.host },
  { name: 'Listener', isMinor: true, cell: each => each.listener },
  { name: 'Connections', isNumber: true, cell: each => count(each.connections) }
]

function Clients({ clients, total }: { clients: readonly Client[]; total: number }) {
  const isCut = clients.reduce((sum, each) => sum + each.connections, 0) < total
  return (
    <>
      <p class="muted" role="status">
        {plural(total, 'connection')}, including those of other nodes and of the console
        {isCut && `; the ${count(clients.length)} clients with the most are shown`}
      </p>
      <Table label="Clients" columns={CLIENT_COLUMNS} rows={clients} keyOf={JSON.stringify} />
    </>
  )
}
