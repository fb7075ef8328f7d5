import{a as o,b as r,c as m,d as p}from"./chunk-5M6MQ2NP.js";import"./chunk-XXWT3CBK.js";import"./chunk-I32JROUX.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
