// usePanZoom(): zooms a scrolling element about a point, and pans it by dragging.
import type { RefObject } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Point } from './graph-layout.js';

const MAX_SCALE = 2;
/** A graph opens at no smaller scale, so that its text is legible. */
const LEGIBLE = 0.8;
/** On a narrower screen, that scale would cut off even a small graph. */
const PHONE_WIDTH = 600;

/** `fit`: the scale at which the whole content is visible. */
export function usePanZoom(element: RefObject<HTMLElement | null>, fit: number) {
  const [chosen, setChosen] = useState<number | 'fit'>();
  const scale = chosen === 'fit' ? fit : (chosen ?? (innerWidth < PHONE_WIDTH ? fit : Math.max(fit, LEGIBLE)));
  const nextScroll = useRef<Point | undefined>(undefined);
  useLayoutEffect(() => {
    if (nextScroll.current !== undefined) element.current!.scrollTo(nextScroll.current.x, nextScroll.current.y);
    nextScroll.current = undefined;
  }, [scale]);

  /** `about`: the point of the element that stays in place. Default: its centre. */
  const zoom = (factor: number, about?: Point): void => {
    const { scrollLeft, scrollTop, clientWidth, clientHeight } = element.current!;
    const { x, y } = about ?? { x: clientWidth / 2, y: clientHeight / 2 };
    const next = Math.min(MAX_SCALE, Math.max(Math.min(fit, 0.5), scale * factor));
    nextScroll.current = { x: ((scrollLeft + x) * next) / scale - x, y: ((scrollTop + y) * next) / scale - y };
    setChosen(next);
  };

  const gestures = {
    onWheel(event: WheelEvent): void {
      if (!event.ctrlKey && !event.metaKey) return;
      event.preventDefault();
      const { left, top } = element.current!.getBoundingClientRect();
      zoom(Math.exp(-event.deltaY / 300), { x: event.clientX - left, y: event.clientY - top });
    },
    // A touch scrolls natively.
    onPointerDown({ target, pointerType, pointerId, button }: PointerEvent): void {
      const isBackground = target !== element.current && (target as Element).closest('button') === null;
      if (pointerType === 'mouse' && button === 0 && isBackground) element.current!.setPointerCapture(pointerId);
    },
    onPointerMove({ pointerId, movementX, movementY }: PointerEvent): void {
      if (element.current!.hasPointerCapture(pointerId)) element.current!.scrollBy(-movementX, -movementY);
    },
  };
  return { scale, zoom, showAll: () => setChosen('fit'), gestures };
}
