import{lb as o,mb as r}from"./chunk-EEGYJNZ6.js";import"./chunk-5ESWVJF4.js";export{r as findMentions,o as listSegments};
