-- Scripts for Redis: Lua 5.1 with the globals that the server provides.
std = 'lua51'
read_globals = { 'redis', 'KEYS', 'ARGV' }
max_line_length = 100
