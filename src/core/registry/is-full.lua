#!lua flags=no-writes
-- Whether Redis has reached the watermark, also if it hides its memory.
--
-- ARGV[3]: the percentage of maxmemory
-- -> 1 | 0

-- @include base/redis/watermark

local percent = ARGV[3]
return above_watermark(percent) and 1 or 0
