import"./chunk-WNTHH6RR.js";
