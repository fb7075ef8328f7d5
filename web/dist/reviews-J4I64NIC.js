import{a as o,b as r,c as m}from"./chunk-FKPTQHHZ.js";import"./chunk-RSXD3LAN.js";import"./chunk-FLANUGDH.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};
