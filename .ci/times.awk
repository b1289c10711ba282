# Prints how long the stages of `.ci/run` took, and their longer steps.
#
# A stage begins with "=== [ 12 s] name", in seconds of the whole run. A step of `cargo xtask`
# begins with "==> [ 3 s] name", in seconds since the first step of its stage.

function end_step(now) {
    if (step != "" && now - step_began >= 10)
        steps = steps sprintf("%12d  %s\n", now - step_began, step)
}

/^==[=>] \[ *[0-9]+ s\] / {
    seconds = substr($0, 6) + 0
    name = substr($0, index($0, "]") + 2)
    if ($1 == "==>") {
        end_step(seconds)
        step = name
        step_began = seconds
        next
    }
    end_step(seconds - stage_began)
    if (stage != "")
        printf "%6d  %s\n%s", seconds - stage_began, stage, steps
    stage = name
    stage_began = seconds
    step = steps = ""
}
