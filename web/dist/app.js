import"./chunk-7H4AAMWN.js";
