import{a as o,b as r,c as m}from"./chunk-Y3QMTCJ2.js";import"./chunk-B6QP2DH7.js";import"./chunk-XC3WK55F.js";export{r as ReviewTable,m as Reviews,o as StatusBadge};
