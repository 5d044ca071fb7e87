// The notice above every view in an outage: its first cause, or the other consoles if this one's broker has gone.
import { useRef } from 'preact/hooks'
import type { NodeList } from '../contract/nodes.ts'
import { capital, time } from './text/format.ts'

type Node = NodeList['nodes'][number]

/** The overview lists the causes itself. */
export function Outage({
  data,
  lost,
  isOverview
}: {
  data: NodeList | null
  lost: number | null
  isOverview: boolean
}) {
  // A node that does not respond cannot name its console, and it may be back when that is needed.
  const consoles = useRef(new Map<number, string>()).current
  for (const { id, consoleUrl } of data?.nodes ?? []) if (consoleUrl !== null) consoles.set(id, consoleUrl)
  const brokers = (data?.nodes ?? []).filter(each => each.isBroker)
  const others = brokers
    .filter(each => !each.isOwn)
    .map(each => ({ ...each, consoleUrl: consoles.get(each.id) ?? null }))
  if (lost !== null)
    return <Lost sinceMs={lost} own={brokers.find(each => each.isOwn)} others={brokers.length > 1 ? others : []} />
  const [cause] = data?.causes ?? []
  if (cause === undefined || isOverview) return null
  return (
    <div class={`outage notice ${cause.level}`} role="status">
      <strong>{capital(cause.text)}</strong>
      <span>
        Figures on this page may be old or incomplete. <a href="#/">The overview</a> says what to do.
      </span>
    </div>
  )
}

function Lost({ sinceMs, own, others }: { sinceMs: number; own: Node | undefined; others: readonly Node[] }) {
  return (
    <div class="outage notice problem" role="alert">
      <strong>
        {own ? `Broker ${own.id}, which serves this console,` : 'The broker'} has not responded since{' '}
        {time(sinceMs).slice(11, 19)}
      </strong>
      <span>
        This page shows older data and tries again.{' '}
        {others.length === 0 ? 'Check that the broker runs.' : 'Ask another broker what has happened:'}
      </span>
      {others.length > 0 && (
        <ul>
          {others.map(each => (
            <li>
              Broker {each.id}: <Way node={each} />
            </li>
          ))}
        </ul>
      )}
    </div>
  )
}

const isLoopback = (address: string): boolean => /^(\w+:\/\/)?(localhost|127\.[\d.]+|\[::1\]):/.test(address)

function Way({ node: { consoleUrl, address } }: { node: Node }) {
  if (consoleUrl === null) return <code>moldau doctor -b {address}</code>
  // A link to a loopback address would lead to the machine of the browser.
  if (isLoopback(consoleUrl) && !isLoopback(address ?? ''))
    return (
      <>
        {consoleUrl} on the machine {address?.replace(/:\d+$/, '')}
      </>
    )
  return <a href={consoleUrl}>{consoleUrl}</a>
}
