// One record: its value as folded JSON, text or a hex dump, its headers, and what can be done with it.

import { useEffect, useState } from 'preact/hooks'
import type { Bytes, RecordView } from '../../contract/contract.ts'
import { CopyButton, Fact, Problem } from '../components/ui.tsx'
import { TYPE_NAMES } from '../schemas/words.ts'
import { get, messageOf, queryText } from '../state/api.ts'
import { linkTo } from '../state/router.ts'
import { bytes, plural, time } from '../text/format.ts'
import { hexDump } from '../text/hex.ts'
import { binaryOf, isWhole } from './bytes.ts'
import { CopyDialog } from './copy.tsx'
import { Json, parsedJson } from './json.tsx'
import type { RecordsProps } from './question.ts'

const isCut = (of: Bytes | null): boolean =>
  of !== null && (of.text === undefined || of.decoded !== undefined || of.size > of.text.length)

export function RecordDetails({
  topic,
  mayWrite,
  bootstrap,
  question: { keyAs, valueAs, columns },
  record
}: RecordsProps & { readonly record: RecordView }) {
  const { partition, offset } = record
  const path = `topics/${encodeURIComponent(topic)}/partitions/${partition}/records/${offset}`
  const [whole, setWhole] = useState(record)
  const [error, setError] = useState<string | null>(null)
  const [isCopying, setCopying] = useState(false)
  useEffect(() => {
    const stop = new AbortController()
    // The record list truncates large keys and values, so a truncated record is fetched again with a higher limit.
    if (
      isCut(record.key) ||
      isCut(record.value) ||
      record.headers.some(({ value }) => value !== null && !isWhole(value))
    ) {
      get<RecordView>(`${path}${queryText({ keyAs, valueAs })}`, stop.signal).then(setWhole, failure => {
        if (!stop.signal.aborted) setError(messageOf(failure))
      })
    }
    return () => stop.abort()
  }, [])
  const valueText = whole.value?.decoded?.text ?? whole.value?.text
  const view = linkTo(['topics', topic], {
    view: 'offset',
    from: String(offset),
    partition: String(partition),
    keyAs,
    valueAs,
    columns
  })
  return (
    <div class="details">
      <dl class="facts">
        <Fact name="Time">{time(record.timestamp, true)}</Fact>
        <Fact name="Partition">{partition}</Fact>
        <Fact name="Offset">{offset}</Fact>
        <Fact name="Size">{bytes((whole.key?.size ?? 0) + (whole.value?.size ?? 0))}</Fact>
      </dl>
      {error !== null && <Problem text={error} />}
      {record.key !== null && (
        <>
          <h3>Key</h3>
          <Content of={whole.key} />
        </>
      )}
      <h3>Value</h3>
      <Content of={whole.value} />
      {record.headers.length > 0 && (
        <>
          <h3>Headers</h3>
          <Headers headers={whole.headers} />
          {whole.moreHeaders !== undefined && <p class="muted">and {plural(whole.moreHeaders, 'further header')}</p>}
        </>
      )}
      <div class="actions">
        {valueText !== undefined && <CopyButton label="Copy value" text={valueText} />}
        <CopyButton label="Copy link" text={`${location.href.split('#')[0]}${view}`} />
        <a class="button small" href={view}>
          Show what follows
        </a>
        {record.value !== null && (
          <a class="button small" href={`api/${path}/value`} download>
            Save value
          </a>
        )}
        {mayWrite && (
          <button class="small" onClick={() => setCopying(true)}>
            Write a copy
          </button>
        )}
      </div>
      {isCopying && (
        <CopyDialog topic={topic} bootstrap={bootstrap} original={whole} onClose={() => setCopying(false)} />
      )}
    </div>
  )
}

/** A small number in binary is also valid UTF-8. */
const isBinary = ({ text }: Bytes): boolean => text === undefined || text.includes('\0')

function Content({ of }: { of: Bytes | null }) {
  if (of === null) return <p class="muted">null</p>
  if (of.schema !== undefined || of.schemaProblem !== undefined) {
    const { schema, schemaProblem, ...content } = of
    return (
      <>
        {schema !== undefined && <SchemaLine of={schema} />}
        {schemaProblem !== undefined && <p class="notice warning">This is shown as it is stored: {schemaProblem}</p>}
        <Content of={content} />
      </>
    )
  }
  if (of.decoded !== undefined) return <Content of={of.decoded} />
  if (of.misfit !== undefined) {
    const { misfit, ...stored } = of
    return (
      <>
        <p class="notice warning">This is {misfit}. It is shown as it is stored.</p>
        <Content of={stored} />
      </>
    )
  }
  if (of.text === undefined || isBinary(of)) {
    const shown = binaryOf(of)
    const note =
      shown.length < of.size ? `The first ${bytes(shown.length)} of ${bytes(of.size)}` : `${bytes(of.size)}, binary`
    return (
      <>
        <p class="muted">{note}</p>
        <pre class="content" tabindex={0}>
          {hexDump(shown)}
        </pre>
      </>
    )
  }
  const json = parsedJson(of.text)
  const cut = !isWhole(of)
  return (
    <>
      {cut && <p class="muted">Only the start of {bytes(of.size)} is shown. Save the value to see it all.</p>}
      {json === undefined ? (
        <pre class="content" tabindex={0}>
          {of.text}
        </pre>
      ) : (
        <div class="content json">
          <Json value={json} />
        </div>
      )}
    </>
  )
}

function SchemaLine({ of: { type, subject, version, id } }: { of: NonNullable<Bytes['schema']> }) {
  return (
    <p class="muted">
      {TYPE_NAMES[type]}
      {subject !== null && (
        <>
          ,{' '}
          <a href={linkTo(['schemas', subject], { version: String(version) })}>
            {subject} version {version}
          </a>
        </>
      )}
      {id !== null && `, id ${id}`}
    </p>
  )
}

function Headers({ headers }: Pick<RecordView, 'headers'>) {
  return (
    <dl class="headers">
      {headers.map(({ key, value }) => (
        <>
          <dt>{key}</dt>
          <dd>{value === null ? <em>null</em> : isBinary(value) ? <Content of={value} /> : value.text}</dd>
        </>
      ))}
    </dl>
  )
}
