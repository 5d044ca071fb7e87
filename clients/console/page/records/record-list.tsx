// A list of records. Each can be opened to see its whole key, value and headers.

import { useState } from 'preact/hooks'
import type { RecordView } from '../../contract/contract.ts'
import { NONE, time } from '../text/format.ts'
import { columnsIn } from './columns.tsx'
import { historyLink } from './key-history.tsx'
import { Preview, shortened } from './preview.tsx'
import type { RecordsProps } from './question.ts'
import { RecordDetails } from './record-details.tsx'

const placeOf = ({ partition, offset }: RecordView): string => `${partition}@${offset}`

export function RecordList(props: RecordsProps & { readonly records: readonly RecordView[] }) {
  const [open, setOpen] = useState<string | null>(null)
  const { names } = columnsIn(props.question.columns)
  return (
    <div
      class={names.length > 0 ? 'record-list with-columns' : 'record-list'}
      style={{ '--columns': String(names.length || 1) }}
    >
      <div class="record head" aria-hidden="true">
        <span>Time</span>
        <span>Partition@offset</span>
        <span>Key</span>
        {names.length === 0 ? (
          <span>Value</span>
        ) : (
          names.map(name => <span title={name}>{name.replace(/^value\./, '')}</span>)
        )}
      </div>
      <ul class="records" aria-label="Records">
        {props.records.map(record => {
          const place = placeOf(record)
          const isOpen = open === place
          const history = props.question.key === '' ? historyLink(props, record) : null
          return (
            <li key={place} class={isOpen ? 'open' : ''}>
              <button
                class="record"
                aria-expanded={isOpen}
                onClick={() => setOpen(isOpen ? null : place)}
                onKeyDown={toNeighbour}
              >
                <span class="when">{time(record.timestamp, true)}</span>
                <span class="place">{place}</span>
                <span class="key">
                  <Preview of={record.key} />
                </span>
                <Cells record={record} names={names} />
              </button>
              {history !== null && (
                <a class="history" href={history} aria-label={`History of the key at ${place}`}>
                  History
                </a>
              )}
              {isOpen && <RecordDetails {...props} record={record} />}
            </li>
          )
        })}
      </ul>
    </div>
  )
}

/** The arrow keys move between records. */
function toNeighbour(event: KeyboardEvent): void {
  const item = (event.currentTarget as HTMLElement).parentElement
  const next =
    event.key === 'ArrowDown' ? item?.nextElementSibling : event.key === 'ArrowUp' ? item?.previousElementSibling : null
  if (!next) return
  event.preventDefault()
  next.querySelector<HTMLElement>('button.record')?.focus()
}

function Cells({ record: { value, cells }, names }: { record: RecordView; names: readonly string[] }) {
  if (cells === undefined)
    return (
      <span class="value">
        <Preview of={value} />
      </span>
    )
  return (
    <>
      {cells.map((cell, index) => (
        <span class="value">
          <span class="unseen">{names[index]}: </span>
          {cell === null ? <em>{NONE}</em> : shortened(cell)}
        </span>
      ))}
    </>
  )
}
