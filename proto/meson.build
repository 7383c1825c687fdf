subdir('base')
subdir('kafka')
subdir('cluster')
subdir('sasl')
