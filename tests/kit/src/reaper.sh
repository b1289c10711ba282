# Removes the servers and files of a test process after its end. It runs beside the process, in another process group. The
# process reports over a pipe what it starts: `pid N`, `dir PATH`, `container NAME`, and `gone WHAT` when it has removed
# something itself. The pipe ends with the process, even if that is killed. Then the rest of the list is removed.
newline='
'
IFS=$newline
set -f
list=
while read -r line; do
  case $line in
    'gone '*)
      kept=
      for entry in $list; do
        [ "${entry#* }" = "${line#gone }" ] || kept=$kept$entry$newline
      done
      list=$kept
      ;;
    *) list=$list$line$newline ;;
  esac
done

# Usually the process has removed everything itself. The search below starts a program for each process of the machine.
[ -n "$list" ] || exit 0

for entry in $list; do
  case $entry in 'pid '*) kill -KILL "${entry#pid }" ;; esac
done

# Kills processes without a `pid` line: the owner died right after starting them, or an install script started them. All of
# them work in a folder of the list. A script may start another process meanwhile, so this is repeated until none is left.
kill_workers() {
  found=
  set +f
  for process in /proc/[0-9]*; do
    folder=$(readlink "$process/cwd")/ || continue
    for entry in $list; do
      case $entry in 'dir '*) ;; *) continue ;; esac
      case $folder in "${entry#dir }"/*) kill -KILL "${process#/proc/}" && found=yes ;; esac
    done
  done
  set -f
  [ -n "$found" ]
}
for try in 1 2 3 4 5 6 7 8 9 10; do
  kill_workers || break
  sleep 0.1
done

# Dying servers may still write, so that a removal can need a second try.
for entry in $list; do
  case $entry in
    'container '*) docker rm --force --volumes "${entry#container }" ;;
    'dir '*)
      for try in 1 2 3 4 5 6 7 8 9 10; do
        rm -rf "${entry#dir }" && break
        sleep 0.2
      done
      ;;
  esac
done
