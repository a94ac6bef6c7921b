// Zooms and pans the timeline with a mouse or touchpad. The toolbar and the keyboard offer the same without dragging.
import type { RefObject } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Period } from './scale.js';
import { panned, periodBetween, type Viewport, zoomed } from './viewport.js';

/** A shorter movement is a click. */
const MIN_DRAG_PX = 5;

/**
 * Ctrl with the wheel, or a pinch, zooms. Horizontal scrolling pans. Dragging marks a range to zoom to, or pans once
 * the timeline is zoomed. Returns the range that is being marked, as positions of the viewport.
 */
export function useZoomGestures(
  surface: RefObject<HTMLElement | null>,
  axis: RefObject<HTMLElement | null>,
  viewport: Viewport,
  onZoom: (period: Period | undefined) => void,
): Period | undefined {
  const [brush, setBrush] = useState<Period>();
  const latest = useRef(viewport);
  latest.current = viewport;
  useEffect(() => {
    const element = surface.current!;
    const mounted = new AbortController();
    const positionOf = ({ clientX }: MouseEvent): number => {
      const { left, width } = axis.current!.getBoundingClientRect();
      return (clientX - left) / width;
    };
    const clamp = (position: number): number => Math.min(Math.max(position, 0), 1);

    const onWheel = (event: WheelEvent): void => {
      const { ctrlKey, metaKey, shiftKey, deltaX, deltaY } = event;
      const sideways = shiftKey ? deltaX || deltaY : Math.abs(deltaX) > Math.abs(deltaY) ? deltaX : 0;
      // A pinch sends many small deltas and a wheel few large ones.
      const factor = Math.exp(-Math.min(Math.max(deltaY, -30), 30) / 100);
      if (ctrlKey || metaKey) onZoom(zoomed(latest.current, factor, clamp(positionOf(event))));
      else if (sideways !== 0) onZoom(panned(latest.current, sideways / axis.current!.clientWidth));
      else return;
      event.preventDefault();
    };

    const onPointerDown = (down: PointerEvent): void => {
      const start = positionOf(down);
      if (down.button !== 0 || down.pointerType === 'touch' || start !== clamp(start)) return;
      const before = latest.current;
      const ended = new AbortController();
      const signal = AbortSignal.any([ended.signal, mounted.signal]);
      let range: Period | undefined;
      const onMove = (event: PointerEvent): void => {
        if (!element.hasPointerCapture(event.pointerId) && Math.abs(event.clientX - down.clientX) < MIN_DRAG_PX) return;
        // The capture also keeps the click that ends a drag from selecting a row.
        element.setPointerCapture(event.pointerId);
        const position = positionOf(event);
        if (before.period !== undefined) onZoom(panned(before, start - position));
        else range = { from: clamp(Math.min(start, position)), to: clamp(Math.max(start, position)) };
        setBrush(range);
      };
      const onEnd = ({ type }: PointerEvent): void => {
        ended.abort();
        setBrush(undefined);
        if (type === 'pointerup' && range !== undefined) onZoom(periodBetween(latest.current, range.from, range.to));
      };
      addEventListener('pointermove', onMove, { signal });
      addEventListener('pointerup', onEnd, { signal });
      addEventListener('pointercancel', onEnd, { signal });
    };

    element.addEventListener('wheel', onWheel, { passive: false, signal: mounted.signal });
    element.addEventListener('pointerdown', onPointerDown, { signal: mounted.signal });
    return () => mounted.abort();
  }, []);
  return brush;
}
