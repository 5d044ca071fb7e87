// Line charts over time. uPlot draws them on a canvas, and each chart has a text summary for screen readers.

import { useEffect, useRef } from 'preact/hooks'
import uPlot from 'uplot'

export interface Line {
  readonly name: string
  readonly values: readonly (number | null)[]
  /** A variable of the style sheet, such as --blue. */
  readonly color: string
}

interface ChartProps {
  readonly title: string
  readonly atMs: readonly number[]
  readonly lines: readonly Line[]
  readonly format: (value: number) => string
  /** The steps of the vertical axis: 1 KB, 2 KB, 4 KB for bytes; 30s, 1m, 5m for times; whole numbers for counts. */
  readonly steps?: keyof typeof STEPS
}

const HEIGHT = 150

export function Chart(props: ChartProps) {
  const { title, atMs, lines, format } = props
  const place = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot | null>(null)
  const data = [atMs.map(each => each / 1000), ...lines.map(each => each.values)] as uPlot.AlignedData
  useEffect(() => {
    const element = place.current
    if (element === null) return
    const draw = (): void => {
      const latest = plot.current?.data ?? data
      plot.current?.destroy()
      plot.current = new uPlot(optionsFor(props, element.clientWidth), latest, element)
    }
    draw()
    const scheme = matchMedia('(prefers-color-scheme: dark)')
    scheme.addEventListener('change', draw)
    const observer = new ResizeObserver(() => plot.current?.setSize({ width: element.clientWidth, height: HEIGHT }))
    observer.observe(element)
    return () => {
      scheme.removeEventListener('change', draw)
      observer.disconnect()
      plot.current?.destroy()
      plot.current = null
    }
    // The data is not a dependency of this effect. The next effect updates the data without recreating the plot.
  }, [lines.length])
  useEffect(() => plot.current?.setData(data), [atMs.at(-1), atMs.length])
  return (
    <figure class="chart">
      <figcaption>
        <div>{title}</div>
        {lines.map(each => {
          const last = each.values.findLast(value => value !== null)
          return (
            <span class="legend" style={{ '--line': `var(${each.color})` }}>
              {each.name} <b>{last === undefined || last === null ? '–' : format(last)}</b>
            </span>
          )
        })}
      </figcaption>
      <div ref={place} role="img" aria-label={spoken(title, lines, format)} />
    </figure>
  )
}

function spoken(title: string, lines: readonly Line[], format: (value: number) => string): string {
  const parts = lines.map(({ name, values }) => {
    const known = values.filter(each => each !== null)
    return known.length === 0
      ? `${name}: no data yet`
      : `${name}: now ${format(known.at(-1) as number)}, at most ${format(Math.max(...known))}`
  })
  return `${title}. ${parts.join('. ')}`
}

const STEPS = {
  count: Array.from({ length: 16 }, (_, power) => [1, 2, 5].map(each => each * 10 ** power)).flat(),
  bytes: Array.from({ length: 50 }, (_, power) => 2 ** power),
  time: [1, 5, 10, 30, 60, 300, 600, 1800, 3600, 10_800, 21_600, 43_200, 86_400, 604_800, 2_592_000].map(
    each => each * 1000
  )
}

function optionsFor({ lines, format, steps }: ChartProps, width: number): uPlot.Options {
  const style = getComputedStyle(document.documentElement)
  const color = (name: string): string => style.getPropertyValue(name).trim()
  const axis = {
    stroke: color('--muted'),
    grid: { stroke: color('--rule'), width: 1 },
    ticks: { show: false },
    font: '11px system-ui'
  }
  return {
    width,
    height: HEIGHT,
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      // Around a single point, uPlot would show several years.
      x: { range: ({ data }, first, last) => (data[0].length === 1 ? [first - 10, first] : [first, last]) },
      y: { range: (_, _low, high) => [0, Math.max(high * 1.1, 1)] }
    },
    axes: [
      { ...axis, size: 28, space: 56, values: (_, splits) => splits.map(each => clock(each, splits)) },
      { ...axis, size: 72, values: (_, splits) => splits.map(format), ...(steps && { incrs: STEPS[steps] }) }
    ],
    series: [
      {},
      ...lines.map(each => ({
        label: each.name,
        stroke: color(each.color),
        width: 1.5,
        points: { show: false },
        spanGaps: false
      }))
    ]
  }
}

function clock(seconds: number, splits: readonly number[]): string {
  const hasSeconds = splits.some(each => each % 60 !== 0)
  return new Date(seconds * 1000).toTimeString().slice(0, hasSeconds ? 8 : 5)
}
