import{a as o,b as r,c as m}from"./chunk-C76ME3J4.js";import"./chunk-EEGYJNZ6.js";import"./chunk-5ESWVJF4.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};
