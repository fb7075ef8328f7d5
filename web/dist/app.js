import"./chunk-XC3WK55F.js";
